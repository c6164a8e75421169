// Written by `cargo xtask released` from b0f3459, c04b42b, 1ab7489a, 641469f9, 0500cb59, 4c979520, cc6cd31e, 737f533c.
// Checked: 29 aliases, 249 constants, 115 exhaustive enums, 2882 fields, 2208 functions, 26 other enums, 42 other structs, 501 whole structs. Checked in part: 76. Not checked: 6.
imports!(quorate_client: CsvTrainer JobSpec LocalTraining Party PartyConfig PartyError PartyEvent accountant address api backoff blob bulk caller clock connections engine host identity invitations joining keys learn ledger lines machine numbers pace party payments ports result_file schema_file scoring service services sketching store table table_memory trainer transport values vectors vertical);
imports!(quorate_client::PartyError: Bug Bulk Call ChangedPin Config Ended Engine LeftOut NameTaken OtherParties Refused Repeated RevealingScores SeenAlone Store Training VoidSum);
imports!(quorate_client::PartyEvent: BudgetSpent ClockSkew Compared ComparedErrors Connected DataLost DataNote Evaluated Finished Handled Joined KeyAccepted KeyPosted Left ModelKept PassedBy Phase Progress Receipt Refused Result RoundEntered RowsCompared Scored Sealed Shared Trained Unchanged VoidsSum Waiting);
imports!(quorate_client::accountant: Accountant Books BudgetError BudgetLock JOB_CHARGES LedgerError Ledgers Turn);
imports!(quorate_client::accountant::BudgetError: Refused Store);
imports!(quorate_client::address: AddressError is_local service_address);
imports!(quorate_client::api: AcceptedSubmissions AggregatorInfo AuthorityInfo AverageTable BayesTable BudgetQuery CalibrationBin Checkup CreateQuery EarlierModel Evaluation FinalModel Finding FrozenRound GivenDataSet Hex32 JobCompanions JobCreated JobFile JobOutcome JobRequest JobSpec JobStatus JobsQuery KeyCatalog LeftParty ListedAuthority ListedParty ListedToken MAX_FINAL_MODEL_BYTES MAX_JSON_BYTES MAX_OFFERS MAX_VIEW_RESULTS MAX_WAIT_MS NewBackup NewInvitation NewLine NewToken NewerKeys Offer Offered PackagesRequest PartyView PhaseMillis PrivacyTable ProblemBody RENAMED_KEYS RoundReport ServiceAnswer SumTable ThresholdStatus ThresholdTable TokenDetails TokenRequest TokenRole TrainTable TreeTable VerticalQuery VerticalView ViewQuery Weight WithSum WorkloadKind encoded_key_mark from_json job_examples key_mark listed);
imports!(quorate_client::api::JobOutcome: Cancelled Done Failed);
imports!(quorate_client::api::TokenRole: Creator Metrics Observer Operator);
imports!(quorate_client::api::Weight: Advice Problem);
imports!(quorate_client::api::WorkloadKind: Average Bayes Boost Payments Stats Sum Train Tree Tune Vertical);
imports!(quorate_client::backoff: Backoff);
imports!(quorate_client::blob: BRIEF_BYTES Blob BlobError BlobInfo BlobReader BlobStream BlobWriter Bulk BulkError BulkInfo BulkReader BulkWriter DAMAGED_ATTEMPTS MAX_ANSWER_BYTES MESSAGE_BYTES_HEADER Missing MissingChunks Opening PartialUpload Spool StreamedBody Transfer UploadStart WHOLE_BYTES WipedBytes WithChunks download upload);
imports!(quorate_client::blob::BlobError: BadAnswer BadOpening ChunkLength LeafCount OutOfRange Refused Store Transport WrongChunk WrongLength WrongRoot);
imports!(quorate_client::bulk: BRIEF_BYTES Blob BlobError BlobInfo BlobReader BlobStream BlobWriter Bulk BulkError BulkInfo BulkReader BulkWriter DAMAGED_ATTEMPTS MAX_ANSWER_BYTES MESSAGE_BYTES_HEADER Missing MissingChunks Opening PartialUpload Spool StreamedBody Transfer UploadStart WHOLE_BYTES WipedBytes WithChunks download upload);
imports!(quorate_client::bulk::BulkError: BadAnswer BadOpening ChunkLength LeafCount OutOfRange Refused Store Transport WrongChunk WrongLength WrongRoot);
imports!(quorate_client::caller: CallerError LIFE_S Subject check claimed sign);
imports!(quorate_client::caller::CallerError: BadSignature Expired Foreign Malformed);
imports!(quorate_client::caller::Subject: Aggregator Authority Party);
imports!(quorate_client::clock: noise_rng noise_seed now_ms os_rng);
imports!(quorate_client::connections: Connections Requests);
imports!(quorate_client::engine: Advanced EngineError StoredIdentity advance bulk_info bulk_ref encrypt_to_bulk key_post key_share key_to_bulk load_or_create_identity log_line noise_rng noise_seed now_ms open_to_bulk os_rng partial_to_bulk read_sum reply_fault reply_to_bulk secret_to_bulk state_from_bulk state_to_bulk sum_context verify_reply);
imports!(quorate_client::engine::EngineError: Bulk Interrupted Message Refused Scheme);
imports!(quorate_client::host: AppliedStep Host HostStep RoleStep);
imports!(quorate_client::identity: StoredIdentity load_or_create_identity);
imports!(quorate_client::invitations: INVITATION_HEADER Invitation InvitationLine Invited KnownService Line LineError MAX_LINE_BYTES ServiceKind Token lines_in proves read_proof);
imports!(quorate_client::invitations::InvitationLine: Address Invitation Token);
imports!(quorate_client::invitations::Invited: Aggregator Party);
imports!(quorate_client::invitations::LineError: Altered Foreign);
imports!(quorate_client::invitations::ServiceKind: Aggregator Authority);
imports!(quorate_client::joining: Joined JoinedDeployment SERVICE join keep known services trust);
imports!(quorate_client::keys: Certificates PinnedAuthority enrol entry known_urls meet_aggregator meet_authority party_of pin_party pinned rotate);
imports!(quorate_client::learn: LearnError absence audit boost cleartext compare continued counts data evaluate export features fit held_out histogram identifiers infer learner local_trees metrics model model_document model_file newton plaintext_reference pooled portfolio positive progress reasons row_limit split stats steps sweep threshold train tune twin);
imports!(quorate_client::learn::LearnError: Codec Csv Data Diverged Io Model Payload Round State UnknownParty Workload);
imports!(quorate_client::learn::absence: describe_absent find_absent);
imports!(quorate_client::learn::audit: Attack Audit AuditedModel ExposedRow ExposedRows ExposureRequest MembershipAttack PrivacyAudit counts find_exposed_rows wanted wanted_in_full);
imports!(quorate_client::learn::boost: Binned BinnedRows Booster XgboostFile contributions feature_names features importance leanings split to_xgboost trees xgboost_names);
imports!(quorate_client::learn::cleartext: FrozenSet alone plain_sum replay replay_sealed);
imports!(quorate_client::learn::compare: Comparison JointAndOwn JointAndOwnErrors ModelQuality Standing compare doubt_joint_labels);
imports!(quorate_client::learn::continued: continued continues_from);
imports!(quorate_client::learn::counts: Bayes RowValues Values bayes_counts tree tree_counts);
imports!(quorate_client::learn::data: Dataset Hints INFERRED_CLASSES INFERRED_LEVELS Inferred LeftOut Loss NOT_COUNTED RESERVED Table UnusableValues infer infer_columns infer_schema infer_to_send is_missing number real_value);
imports!(quorate_client::learn::evaluate: Assessment Findings GroupStanding ImpactInterval ImpactVerdict Slice alert_score counts drift list_impact_intervals versus wanted);
imports!(quorate_client::learn::evaluate::ImpactVerdict: TooFewToTell Unequal WithinRule);
imports!(quorate_client::learn::evaluate::drift: Change Drift DriftChange between compare describe_unlisted);
imports!(quorate_client::learn::evaluate::versus: BetterEvaluated ComparedFigure ComparedModel ModelComparison better_evaluated compared);
imports!(quorate_client::learn::evaluate::versus::ComparedModel: New Old);
imports!(quorate_client::learn::evaluate::wanted: Apart GroupingRule deciding_at);
imports!(quorate_client::learn::export: ExpectedInput ExportFormat ExportedModel PortableModel RawColumn);
imports!(quorate_client::learn::export::ExportFormat: Onnx Pmml Sql Xgboost);
imports!(quorate_client::learn::features: Design DesignRow Row draft_scaling feature_names local_moments names_of);
imports!(quorate_client::learn::fit: Fitted);
imports!(quorate_client::learn::held_out: AlertBin CalibrationBin Evaluation counts split);
imports!(quorate_client::learn::identifiers: Identifier IdentifierKind refuse_identifiers);
imports!(quorate_client::learn::identifiers::IdentifierKind: Card Email Iban NationalId NetworkAddress Number Person Phone PostalAddress Token);
imports!(quorate_client::learn::infer: Hints INFERRED_CLASSES INFERRED_LEVELS Inferred InferredColumns LeftOut RESERVED SENT_LEVEL_ROWS infer infer_columns infer_features infer_features_keeping infer_schema infer_to_send infer_to_send_keeping);
imports!(quorate_client::learn::learner: Apart Continued HeldOutParts JobPreset Learner Model RoundInput STATISTICS TrainingRequest Turn USUAL Usual Wish contribute learner);
imports!(quorate_client::learn::local_trees: LocalTrees xgboost_features);
imports!(quorate_client::learn::metrics: Fit Metrics auc average_precision evaluate fit judge macro_auc predict score);
imports!(quorate_client::learn::model: Loss LossFunction Net ROW_LOSS RowScratch Scratch decode encode probabilities);
imports!(quorate_client::learn::model::Loss: Hinge Log);
imports!(quorate_client::learn::model::LossFunction: Hinge Log);
imports!(quorate_client::learn::model_document: ModelDocument ModelOrigin Origin Provenance);
imports!(quorate_client::learn::model_file: FORMAT ModelFile OpenedRound leanings);
imports!(quorate_client::learn::newton: sums);
imports!(quorate_client::learn::plaintext_reference: FrozenSet alone plain_sum replay replay_sealed);
imports!(quorate_client::learn::pooled: POOLED_L2 export_model_json pooled_logistic);
imports!(quorate_client::learn::portfolio: NAME ROWS TARGET generate is_older);
imports!(quorate_client::learn::positive: PositiveClass choose_positive);
imports!(quorate_client::learn::progress: observe);
imports!(quorate_client::learn::reasons: Reasons);
imports!(quorate_client::learn::row_limit: RowCut RowLimit with_max_rows);
imports!(quorate_client::learn::row_limit::RowCut: Likely No Possible);
imports!(quorate_client::learn::split: PartySplit Split hold_out share_out);
imports!(quorate_client::learn::split::PartySplit: Bands Dominant Even);
imports!(quorate_client::learn::split::Split: Bands Dominant Even);
imports!(quorate_client::learn::stats: CategoryStats GroupStats NumberStats Statistics sums);
imports!(quorate_client::learn::steps: step_contribution);
imports!(quorate_client::learn::sweep: Cell Draws EPSILONS NoiseRegime PARTIES Regime Setting SweepCell by_epsilon by_parties party_name shared_evenly spread);
imports!(quorate_client::learn::sweep::Draws: Aggregate Shares);
imports!(quorate_client::learn::sweep::NoiseRegime: Alone Central Hybrid Local NoPrivacy);
imports!(quorate_client::learn::sweep::Regime: Alone Central Hybrid Local NoPrivacy);
imports!(quorate_client::learn::threshold: AlertChoice AlertThreshold);
imports!(quorate_client::learn::threshold::AlertChoice: Count Precision Score Share);
imports!(quorate_client::learn::train: LocalUpdate Proximal contribution evaluate fair features held_out mean_loss minimise model most_rows newton poisoned pooled score steps train_local unlearn);
imports!(quorate_client::learn::train::fair: counts);
imports!(quorate_client::learn::train::features: Design DesignRow Row draft_scaling feature_names local_moments names_of);
imports!(quorate_client::learn::train::held_out: counts split);
imports!(quorate_client::learn::train::model: Loss LossFunction Net ROW_LOSS RowScratch Scratch decode encode probabilities);
imports!(quorate_client::learn::train::newton: sums);
imports!(quorate_client::learn::train::poisoned: CheckLimit RelabelledRow RepairMethod RowCheck RowRepair RowVerdict Suspicion check_rows plan_repair suspicious);
imports!(quorate_client::learn::train::poisoned::CheckLimit: ContradictsModel TooFewRows TooManyTriggers UncertainLabels UncertainPattern);
imports!(quorate_client::learn::train::poisoned::RepairMethod: Drop Relabel);
imports!(quorate_client::learn::train::poisoned::RowVerdict: Inconclusive NothingFound Suspicious);
imports!(quorate_client::learn::train::pooled: POOLED_L2 export_model_json pooled_logistic);
imports!(quorate_client::learn::train::steps: step_contribution);
imports!(quorate_client::learn::train::unlearn: NoisyRetraining Taught Unlearned unlearned);
imports!(quorate_client::learn::tune: Tried Tuning losses);
imports!(quorate_client::learn::twin: FrozenSet alone plain_sum replay replay_sealed);
imports!(quorate_client::ledger: Accountant Books BudgetError BudgetLock JOB_CHARGES LedgerError Ledgers Turn);
imports!(quorate_client::ledger::LedgerError: Refused Store);
imports!(quorate_client::lines: INVITATION_HEADER Invitation InvitationLine Invited KnownService Line LineError MAX_LINE_BYTES ServiceKind Token lines_in proves read_proof);
imports!(quorate_client::lines::Invited: Aggregator Party);
imports!(quorate_client::lines::Line: Address Invitation Token);
imports!(quorate_client::lines::LineError: Altered Foreign);
imports!(quorate_client::lines::ServiceKind: Aggregator Authority);
imports!(quorate_client::machine: Kept Recorder StoredMachine StoredVersion in_context log_line rejected);
imports!(quorate_client::numbers: Numbers VectorDigest plaintext_root);
imports!(quorate_client::pace: Left Pace);
imports!(quorate_client::party: DEFAULT_DATA_SET Data DataSource Events Finished Mean NetworkFinished NetworkTask Party PartyConfig PartyData PartyError PartyEvent PaymentsFinished PaymentsPart Rounds SumResult ThrottledMessage Told VerticalFinished VerticalTreesFinished read_bank_records read_log_policy reads_first);
imports!(quorate_client::party::Data: Columns Payments Rounds);
imports!(quorate_client::party::PartyData: Columns Payments Rounds);
imports!(quorate_client::party::PartyError: Bug Bulk Call ChangedPin Config Ended Engine Refused Repeated Store Training);
imports!(quorate_client::party::PartyEvent: BudgetSpent ClockSkew Connected Finished Handled Joined KeyAccepted KeyPosted Phase Receipt Refused Result RoundEntered Scored Sealed Shared Trained Waiting);
imports!(quorate_client::party::PaymentsPart: Bank Network);
imports!(quorate_client::payments: PaymentsError bank bank_name boosted civil features generate grove kept model money random_forest record reference replay synthetic twin);
imports!(quorate_client::payments::PaymentsError: Columns Csv Io NotEmpty Setting Table Value);
imports!(quorate_client::payments::bank: AccountBook AccountFinding Finding HARD_FLAG);
imports!(quorate_client::payments::bank::AccountFinding: Known Unknown);
imports!(quorate_client::payments::bank::Finding: Known Unknown);
imports!(quorate_client::payments::boosted: scores);
imports!(quorate_client::payments::civil: DAY_SECONDS date day_of format_date format_time parse_date parse_time weekday);
imports!(quorate_client::payments::features: Columns FRACTION_BITS FeatureMatrix columns fixed);
imports!(quorate_client::payments::generate: BANKS DAYS FIRST_DAY MAX_ANOMALY_RATE MAX_ROWS Payments PaymentsSpec SyntheticPayments TRAINING_DAYS Written WrittenFiles write);
imports!(quorate_client::payments::grove: Growth scores);
imports!(quorate_client::payments::kept: JobBlobs Kept);
imports!(quorate_client::payments::model: BankSide DEPTH PRIOR_ROWS Sample Side TRAINING_DAYS TREES forest_spec result_hash);
imports!(quorate_client::payments::money: Amount Currency);
imports!(quorate_client::payments::money::Currency: Chf Eur Gbp Inr Jpy Pln Sek Usd);
imports!(quorate_client::payments::random_forest: Growth scores);
imports!(quorate_client::payments::record: ACCOUNT_COLUMNS ANOMALY_COLUMNS AccountRow Anomaly NETWORK_COLUMNS Payment accounts_of payments_of read_accounts read_accounts_with read_payments read_payments_with);
imports!(quorate_client::payments::record::Anomaly: Amount Combined Corridor Status Structuring);
imports!(quorate_client::payments::reference: boosted cleartext plaintext replay);
imports!(quorate_client::payments::reference::boosted: scores);
imports!(quorate_client::payments::reference::cleartext: BankSide DEPTH MOST_ROWS PRIOR_ROWS PlainCounts Sample Side TREES Trained forest_spec sigma);
imports!(quorate_client::payments::reference::plaintext: BankSide DEPTH MOST_ROWS PRIOR_ROWS PlainCounts Sample Side TREES Trained forest_spec sigma);
imports!(quorate_client::payments::reference::replay: PaymentsReplay PaymentsReplayResult Repeated Replay network_columns repeat result_hash scores_of);
imports!(quorate_client::payments::replay: PaymentsReplay PaymentsReplayResult Repeated Replay network_columns repeat result_hash scores_of);
imports!(quorate_client::payments::synthetic: generate);
imports!(quorate_client::payments::synthetic::generate: BANKS DAYS FIRST_DAY MAX_ANOMALY_RATE MAX_ROWS Payments PaymentsSpec SyntheticPayments TRAINING_DAYS Written WrittenFiles write);
imports!(quorate_client::payments::twin: BankSide DEPTH MOST_ROWS PRIOR_ROWS PlainCounts Sample Side TREES Trained forest_spec sigma);
imports!(quorate_client::ports: compute in_process send spawn world);
imports!(quorate_client::ports::world: Application Plan ProcessId SimulatedService WorldPlan add_process begin crash end is_running note now serve spawn_in take_crashed);
imports!(quorate_client::result_file: replace_file write_result);
imports!(quorate_client::schema_file: Agreed AgreedSchema Conflict PartySchema SchemaCheck SchemaDocument SchemaFile agree agree_on read_text shorten_toml_error);
imports!(quorate_client::scoring: MOST_LOST OTHERWISE RowsToScore);
imports!(quorate_client::service: Service);
imports!(quorate_client::services: address backoff caller connections invitations joining keys lines service transport);
imports!(quorate_client::services::address: AddressError is_local service_address);
imports!(quorate_client::services::backoff: Backoff);
imports!(quorate_client::services::caller: CallerError LIFE_S Subject check claimed sign);
imports!(quorate_client::services::connections: Connections Requests);
imports!(quorate_client::services::invitations: INVITATION_HEADER Invitation InvitationLine Invited KnownService Line LineError MAX_LINE_BYTES ServiceKind Token lines_in proves read_proof);
imports!(quorate_client::services::joining: Joined JoinedDeployment SERVICE join keep known services trust);
imports!(quorate_client::services::keys: Certificates PinnedAuthority enrol entry known_urls meet_aggregator meet_authority party_of pin_party pinned rotate);
imports!(quorate_client::services::lines: INVITATION_HEADER Invitation InvitationLine Invited KnownService Line LineError MAX_LINE_BYTES ServiceKind Token lines_in proves read_proof);
imports!(quorate_client::services::service: Service);
imports!(quorate_client::services::transport: Ask CallError TOKEN_EXPIRED Transport client_builder proxied stay_here use_proxy);
imports!(quorate_client::sketching: sketch_ciphertext);
imports!(quorate_client::store: AuditEntry AuditRecord Batch Blobs Copied DATABASE EnteredEvent Fact Leases LoggedFact NewStoreLocation Places Soon Store StoreError StoreKey StoreOptions Turn folder);
imports!(quorate_client::store::StoreError: Active BadNamespace BadNumber BadPlace Blob Busy ChangingKey Conflict CopyStalled Damaged Database Deposed Exists Exposed HalfCopied Interrupted Io Locked Lost Migration Missing Moved NoBucket NoChunk NoDatabase NoPostgres NoWitness NotEmpty NotMoved OtherDatabase OtherRole PoolerFull RolledBack SameKey Sealed SharedSessions StillShared TwoCopies Undeletable WrongBucket);
imports!(quorate_client::store::folder: Contents Room audit_events contents copy is_embedded is_of_aggregator machine_states records);
imports!(quorate_client::table: Cell CellValue ColumnNumbers ComparisonStep CopyComparison DateOrder Dates Decimal Difference EncodedLine Evidence LevelIndex Levels NumberFormatEvidence Numbers Origin OwnColumns ReadOptions Reading Stamp Table TableCopyDecoder TableOrigin Value VectorFile Vectors args exact_number is_missing number spreadsheet_text stamp time_in_zone to_numpy);
imports!(quorate_client::table::Cell: Empty Number Text);
imports!(quorate_client::table::CellValue: Missing Number Other);
imports!(quorate_client::table::ComparisonStep: Done NeedsWholeCopy Repeat);
imports!(quorate_client::table::DateOrder: DayFirst MonthFirst);
imports!(quorate_client::table::Decimal: Comma Point);
imports!(quorate_client::table::Origin: File Program);
imports!(quorate_client::table::Reading: ByCell ByRow Whole);
imports!(quorate_client::table::TableOrigin: File Program);
imports!(quorate_client::table::Value: Missing Number Other);
imports!(quorate_client::table::args: TableArgs);
imports!(quorate_client::table_memory: CopyErasureReceipt CopySelection CustomerSelector SearchedTableCopy StoredTableCopy TableMemory erase_copies list_copies search_copies);
imports!(quorate_client::trainer: Contribution CsvTrainer LocalTraining MOST_LOST OTHERWISE VectorTrainer Vectors refuse_lost);
imports!(quorate_client::transport: Ask CallError TOKEN_EXPIRED Transport client_builder proxied stay_here use_proxy);
imports!(quorate_client::transport::CallError: BadAnswer Refused Unreachable);
imports!(quorate_client::values: EncodedVector Unfit ValueError Values VectorLayout VectorValues unlimited_root);
imports!(quorate_client::values::EncodedVector: Plaintext Values);
imports!(quorate_client::values::ValueError: Beyond Codec Length NoVectors NotANumber NotWhole Rows);
imports!(quorate_client::values::Values: Doubles Integers Singles);
imports!(quorate_client::values::VectorValues: Doubles Integers Singles);
imports!(quorate_client::vectors: Advanced EngineError Real advance answer_to_bulk bulk_info bulk_ref encrypt_to_bulk forget_trees key_post key_share key_to_bulk key_to_reader load_state mask_to_bulk open_to_bulk opening_context partial_to_bulk read_means read_sum reply_fault reply_to_bulk secret_to_bulk state_from_bulk state_to_bulk store_job_state store_state sum_context verify_reply);
imports!(quorate_client::vertical: block cleartext fit identify part plaintext_reference replay rows trees twin);
imports!(quorate_client::vertical::block: features fill_targets losses model_features standards targets);
imports!(quorate_client::vertical::cleartext: Joined JoinedRows Seeds);
imports!(quorate_client::vertical::fit: classified decisions explained held_out metrics);
imports!(quorate_client::vertical::identify: Case CaseRule Characters ColumnRule IdentifierRule MAX_COLUMNS lost_zeros);
imports!(quorate_client::vertical::identify::Case: Keep Lower);
imports!(quorate_client::vertical::identify::CaseRule: Keep Lower);
imports!(quorate_client::vertical::identify::Characters: All Alphanumeric Digits);
imports!(quorate_client::vertical::part: document outputs);
imports!(quorate_client::vertical::plaintext_reference: Joined JoinedRows Seeds);
imports!(quorate_client::vertical::replay: Repeated Replay VerticalReplay VerticalReplayResult join model_hash repeat);
imports!(quorate_client::vertical::rows: OwnRows);
imports!(quorate_client::vertical::trees: LastModel LastModelGain OTHERS TreePart TreeReasons find_revealed hash_rows read_columns warn_of_rare_class warn_of_revealed);
imports!(quorate_client::vertical::twin: Joined JoinedRows Seeds);
imports!(quorate_crypto: baseline bound dlog dp fe fixed keys masking merkle oprf psi schemes secret sum threshold);
imports!(quorate_crypto::baseline: GroupOp KeystreamAdd ThresholdBaseline threshold);
imports!(quorate_crypto::baseline::GroupOp: Add BatchEncode Decode Encode FixedBase HashToPoint TwoBase TwoBaseVartime VariableBase);
imports!(quorate_crypto::bound: BoundError BoundSegment BoundShape EXACT_WORDS PadShare ProofDigests ProvedVector SKETCH_BUCKETS SKETCH_ROWS Sketcher VectorSketch answer digest_proof is_within_bound prove sketch_pad verify);
imports!(quorate_crypto::bound::BoundError: Limit Malformed Shape);
imports!(quorate_crypto::bound::BoundSegment: Count Norm);
imports!(quorate_crypto::dlog: BabySteps MAX_STEPS Table WIDTH steps table);
imports!(quorate_crypto::dp: DiscreteGaussian DiscreteLaplace DpError HadamardRotation PolyaShare Ratio Rotation account encode sample);
imports!(quorate_crypto::dp::DpError: NoShares NotPositive OutOfRange RingTooSmall TooPrecise TooWide);
imports!(quorate_crypto::dp::account: delta_gaussian delta_zcdp epsilon_gaussian epsilon_zcdp rho_of_sigma sigma_for_gaussian sigma_for_zcdp);
imports!(quorate_crypto::dp::encode: HadamardRotation Rotation SumOfCodes WRAP_DEVIATIONS ddg_rho scale scaled_sensitivity tau);
imports!(quorate_crypto::dp::sample: DiscreteGaussian DiscreteLaplace MAX_BITS MAX_POLYA_BITS PolyaShare Ratio);
imports!(quorate_crypto::fe: KEY MAX_AUTHORITIES STEPS SUBMIT check_absorbed check_keys check_len check_members check_shape count ddh derive keystream mife pad product rlwe sife);
imports!(quorate_crypto::fe::ddh: DdhMcfe digits digits_of);
imports!(quorate_crypto::fe::keystream: BLOCK_BYTES Keystream KeystreamBlock Scratch add sub);
imports!(quorate_crypto::fe::mife: Ciphertext Filtered FunctionKey INFO Master MifeCiphertext MifeFunctionKey MifeMaster PartyKey decrypt_vartime solve_vartime);
imports!(quorate_crypto::fe::mife::Filtered: Length Skewed TooFew);
imports!(quorate_crypto::fe::pad: Pad derive_bound_masks derive_bound_tag pad_stream);
imports!(quorate_crypto::fe::product: ProductContext ProductShape StoredFeatures open_products open_scores pick unmask_products);
imports!(quorate_crypto::fe::rlwe: Rlwe);
imports!(quorate_crypto::fe::sife: Ciphertext FunctionKey Master PublicKey SifeCiphertext SifeFunctionKey SifeMaster SifePublicKey WrongLength decrypt_vartime feature_dimension_bytes sample_dimension_bytes);
imports!(quorate_crypto::fixed: CodecError FixedPoint MAX_FRAC_BITS bits_needed find_largest from_ring mean round_half_even_div to_ring);
imports!(quorate_crypto::fixed::CodecError: BadCode Beyond Length NotFinite Overflow);
imports!(quorate_crypto::keys: ExchangeKey Identity KEM_X25519 KeyBinding SEALED_OVERHEAD SharedKey VerifyKey ZeroSharedSecret);
imports!(quorate_crypto::masking: KEY_STEPS MAX_PARTIES SecAggPlus is_enough least_threshold only_members_answer posted_bytes safe_threshold with_members);
imports!(quorate_crypto::merkle: CHUNK_BYTES Hash LANES chunk_count hash_leaves_together hash_long hash_parts leaf_hash prefers_lanes root);
imports!(quorate_crypto::oprf: Blinder ELEMENT_BYTES Evaluated EvaluationKey MAX_BATCH OUTPUT_BYTES OprfError OprfOutputs OprfPublicKey Outputs PROOF_BYTES PublicKey);
imports!(quorate_crypto::oprf::OprfError: Batch Element Evaluations Input Length Proof PublicKey Seed);
imports!(quorate_crypto::psi: Alignment Contribution GroupKey GroupKeyPart Identifier IdentifierHash PartyRows PartyTags PsiError RowCounts TAG_BYTES Tag TagList align bloom common encode_tags);
imports!(quorate_crypto::psi::PsiError: Contribution Declared Group Length NotHeld Order Row TooFew TooManyRows);
imports!(quorate_crypto::psi::align: Alignment PartyTags TagList common encode_tags);
imports!(quorate_crypto::psi::bloom: BloomError BloomParams Dice DiceCoefficient Encoder Filter Linkage MatchRule Matching decode_filters encode_filters link match_pair);
imports!(quorate_crypto::psi::bloom::BloomError: Empty Fields Length NoBit Params);
imports!(quorate_crypto::schemes: all by_id by_name keys_by_id threshold threshold_by_id);
imports!(quorate_crypto::secret: Secret);
imports!(quorate_crypto::sum: Contributor ContributorRole EncodedLen Family KeyedNonce Label Nonce Opener PadSuite Ring Role SchemeError SchemeInfo Step StepInput StepMessage SumContext SumScheme SumShape);
imports!(quorate_crypto::sum::ContributorRole: Authority Decryptor Party);
imports!(quorate_crypto::sum::EncodedLen: Fixed PerCoordinate);
imports!(quorate_crypto::sum::Family: FunctionalEncryption PairwiseMasking Threshold);
imports!(quorate_crypto::sum::PadSuite: Aes256Ctr ChaCha20);
imports!(quorate_crypto::sum::Ring: Z32 Z64);
imports!(quorate_crypto::sum::Role: Authority Decryptor Party);
imports!(quorate_crypto::sum::SchemeError: BadProof Key Keys Length Malformed Messages OutOfRange Range Shape Share WrongStep);
imports!(quorate_crypto::threshold: AUTHORITY CipherSum HolderInput KeyFault KeyMaking KeyPost KeySecret KeySetup MAX_HOLDERS PartyInput ReplyBinding STEPS ThresholdKey ThresholdScheme ThresholdSum elgamal paillier);
imports!(quorate_crypto::threshold::elgamal: ElGamal MAX_BITS MAX_DIM MAX_PARTIES MAX_STEPS choice dkg);
imports!(quorate_crypto::threshold::elgamal::choice: BIT_PROOF_BYTES Binding CIPHERTEXT_BYTES ChoiceError ChoiceKey Chosen ChosenCiphertexts Ciphers MAX_TABLE);
imports!(quorate_crypto::threshold::elgamal::choice::ChoiceError: BadProof Choice Length Malformed);
imports!(quorate_crypto::threshold::elgamal::dkg: KEY_STEPS);
imports!(quorate_crypto::threshold::paillier: Bare BarePaillier PAILLIER Paillier testkit);
imports!(quorate_crypto::threshold::paillier::testkit: INSECURE_TEST_PRIMES dealer_from_primes);
imports!(quorate_demo: DemoModel Model Options RoundsOptions TOLERANCE attacks bench command data faults fleet job payments plain report rounds run sockets supervisor table_args threshold vertical);
imports!(quorate_demo::DemoModel: Boost Logistic Mlp);
imports!(quorate_demo::Model: Boost Logistic Mlp);
imports!(quorate_demo::attacks: Attack AttackOptions DemoAttack Options compare run);
imports!(quorate_demo::attacks::Attack: Backdoor Labels LateBackdoor Scaled);
imports!(quorate_demo::attacks::DemoAttack: Backdoor Labels LateBackdoor Scaled);
imports!(quorate_demo::bench: BenchMatrix BenchSum cpu_ns payments run run_matrix vertical);
imports!(quorate_demo::bench::payments: BenchPayments run);
imports!(quorate_demo::bench::vertical: BenchVertical local run);
imports!(quorate_demo::bench::vertical::local: Costs Link LocalJob LocalJobPlan Plan RoleLink RowSource Rows VerticalCosts);
imports!(quorate_demo::bench::vertical::local::Link: AggregatorToAuthority AggregatorToHolder AggregatorToPassive AuthorityToAggregator HolderToAggregator PassiveToAggregator);
imports!(quorate_demo::bench::vertical::local::RoleLink: AggregatorToAuthority AggregatorToHolder AggregatorToPassive AuthorityToAggregator HolderToAggregator PassiveToAggregator);
imports!(quorate_demo::command: DemoArgs PlainArgs run);
imports!(quorate_demo::data: Bank DemoBank Input InputTable LearningSource Prepared PreparedData Source);
imports!(quorate_demo::faults: FaultSchedule Faults);
imports!(quorate_demo::fleet: AUTHORITIES COLLUDERS Fleet K_MIN);
imports!(quorate_demo::job: Aggregator AggregatorClient Followed OpenedRound WatchedRound is_passing);
imports!(quorate_demo::payments: Options PaymentsOptions run);
imports!(quorate_demo::plain: Frozen PlainConfig PlainParty RoundMembers in_own_process line retrain);
imports!(quorate_demo::report: AloneRow AreaRow AttackReport AttackRow AttemptMillis Comparison CostRow Curve DemoReport EpochRow Escaped HandledRow MeanAndDeviation PartyRow PaymentsPhaseRow PaymentsReport PhaseMillis RealRound RealRun RegimeRow RoleRow RoundRow SchemeComparison SchemeRow Spread ThresholdReport TrafficRow TreeFigures VerticalReport WireRow render_attack_html render_html render_payments_html render_table render_threshold_html render_trees_html render_vertical_html table_header);
imports!(quorate_demo::rounds: DemoModel Model Options RoundsOptions TOLERANCE plain run);
imports!(quorate_demo::rounds::plain: Frozen PlainConfig PlainParty RoundMembers in_own_process line retrain);
imports!(quorate_demo::sockets: Contacts);
imports!(quorate_demo::supervisor: Service ServiceProcess any_port isolate_command until_stopped);
imports!(quorate_demo::table_args: TableArgs);
imports!(quorate_demo::threshold: Model Options RUNS ThresholdDemoModel ThresholdOptions run);
imports!(quorate_demo::threshold::Model: Id3 Nn Svm);
imports!(quorate_demo::threshold::ThresholdDemoModel: Id3 Nn Svm);
imports!(quorate_demo::vertical: Cut Options VerticalOptions run);
imports!(quorate_demo::vertical::Cut: Even Known Named);
imports!(quorate_lab: Bytes Case Figures MatrixArgs PhaseTimes SecurityLevel SumCase SumFigures SumTraffic Times clock html keys main matrix mix run scheme value with_security);
imports!(quorate_lab::clock: clock_ns cpu_ns peak_rss_bytes process_ms process_ns);
imports!(quorate_lab::html: CLOSE Clean Escaped bytes millis open);
imports!(quorate_lab::keys: MadeKey draw identity make);
imports!(quorate_lab::matrix: About Matrix MatrixArgs MatrixRow MeasuredScheme Row SchemeInfoRow Subject run);
imports!(quorate_models: job learn numbers payments result_file schema_file scoring table values vertical);
imports!(quorate_models::job: BudgetQuery CreateQuery EarlierModel GivenDataSet JobCompanions JobFile JobFileKey JobKey JobOutcome JobSpec JobStatus JobsQuery KeyCatalog LeftParty NewerKeys PrivacyTable RENAMED_KEYS ThresholdStatus ThresholdTable job_examples);
imports!(quorate_models::learn: LearnError absence audit boost cleartext compare continued counts data evaluate export features fit held_out histogram identifiers infer learner local_trees metrics model model_document model_file newton plaintext_reference pooled portfolio positive progress reasons row_limit split stats steps sweep threshold train tune twin);
imports!(quorate_models::learn::absence: describe_absent find_absent);
imports!(quorate_models::learn::audit: Attack Audit AuditedModel ExposedRow ExposedRows ExposureRequest MembershipAttack PrivacyAudit counts find_exposed_rows wanted wanted_in_full);
imports!(quorate_models::learn::boost: Binned BinnedRows Booster XgboostFile contributions feature_names features importance leanings split to_xgboost trees xgboost_names);
imports!(quorate_models::learn::cleartext: FrozenSet alone plain_sum replay replay_sealed);
imports!(quorate_models::learn::compare: Comparison JointAndOwn JointAndOwnErrors ModelQuality Standing compare doubt_joint_labels);
imports!(quorate_models::learn::continued: continued continues_from);
imports!(quorate_models::learn::counts: Bayes RowValues Values bayes_counts tree tree_counts);
imports!(quorate_models::learn::data: Dataset Hints INFERRED_CLASSES INFERRED_LEVELS Inferred LeftOut Loss NOT_COUNTED RESERVED Table UnusableValues infer infer_columns infer_schema infer_to_send is_missing number real_value);
imports!(quorate_models::learn::evaluate: Assessment Findings GroupStanding ImpactInterval ImpactVerdict Slice alert_score counts drift list_impact_intervals versus wanted);
imports!(quorate_models::learn::evaluate::drift: Change Drift DriftChange between compare describe_unlisted);
imports!(quorate_models::learn::evaluate::versus: BetterEvaluated ComparedFigure ComparedModel ModelComparison better_evaluated compared);
imports!(quorate_models::learn::evaluate::wanted: Apart GroupingRule deciding_at);
imports!(quorate_models::learn::export: ExpectedInput ExportFormat ExportedModel PortableModel RawColumn);
imports!(quorate_models::learn::features: Design DesignRow Row draft_scaling feature_names local_moments names_of);
imports!(quorate_models::learn::fit: Fitted);
imports!(quorate_models::learn::held_out: AlertBin CalibrationBin Evaluation counts split);
imports!(quorate_models::learn::identifiers: Identifier IdentifierKind refuse_identifiers);
imports!(quorate_models::learn::infer: Hints INFERRED_CLASSES INFERRED_LEVELS Inferred InferredColumns LeftOut RESERVED SENT_LEVEL_ROWS infer infer_columns infer_features infer_features_keeping infer_schema infer_to_send infer_to_send_keeping);
imports!(quorate_models::learn::learner: Apart Continued HeldOutParts JobPreset Learner Model RoundInput STATISTICS TrainingRequest Turn USUAL Usual Wish contribute);
imports!(quorate_models::learn::local_trees: LocalTrees xgboost_features);
imports!(quorate_models::learn::metrics: Fit Metrics auc average_precision evaluate fit judge macro_auc predict score);
imports!(quorate_models::learn::model: Loss LossFunction Net ROW_LOSS RowScratch Scratch decode encode probabilities);
imports!(quorate_models::learn::model_document: ModelDocument ModelOrigin Origin Provenance);
imports!(quorate_models::learn::model_file: FORMAT ModelFile OpenedRound leanings);
imports!(quorate_models::learn::newton: sums);
imports!(quorate_models::learn::plaintext_reference: FrozenSet alone plain_sum replay replay_sealed);
imports!(quorate_models::learn::pooled: POOLED_L2 export_model_json pooled_logistic);
imports!(quorate_models::learn::portfolio: NAME ROWS TARGET generate is_older);
imports!(quorate_models::learn::positive: PositiveClass choose_positive);
imports!(quorate_models::learn::progress: observe);
imports!(quorate_models::learn::reasons: Reasons);
imports!(quorate_models::learn::row_limit: RowCut RowLimit with_max_rows);
imports!(quorate_models::learn::split: PartySplit Split hold_out share_out);
imports!(quorate_models::learn::stats: CategoryStats GroupStats NumberStats Statistics sums);
imports!(quorate_models::learn::steps: step_contribution);
imports!(quorate_models::learn::sweep: Cell Draws EPSILONS NoiseRegime PARTIES Regime Setting SweepCell by_epsilon by_parties party_name shared_evenly spread);
imports!(quorate_models::learn::threshold: AlertChoice AlertThreshold);
imports!(quorate_models::learn::train: LocalUpdate Proximal contribution evaluate fair features held_out mean_loss minimise model most_rows newton poisoned pooled score steps train_local unlearn);
imports!(quorate_models::learn::train::fair: counts);
imports!(quorate_models::learn::train::features: Design DesignRow Row draft_scaling feature_names local_moments names_of);
imports!(quorate_models::learn::train::held_out: counts split);
imports!(quorate_models::learn::train::model: Loss LossFunction Net ROW_LOSS RowScratch Scratch decode encode probabilities);
imports!(quorate_models::learn::train::newton: sums);
imports!(quorate_models::learn::train::poisoned: CheckLimit RelabelledRow RepairMethod RowCheck RowRepair RowVerdict Suspicion check_rows plan_repair suspicious);
imports!(quorate_models::learn::train::pooled: POOLED_L2 export_model_json pooled_logistic);
imports!(quorate_models::learn::train::steps: step_contribution);
imports!(quorate_models::learn::train::unlearn: NoisyRetraining Taught Unlearned unlearned);
imports!(quorate_models::learn::tune: Tried Tuning losses);
imports!(quorate_models::learn::twin: FrozenSet alone plain_sum replay replay_sealed);
imports!(quorate_models::numbers: Numbers VectorDigest plaintext_root);
imports!(quorate_models::payments: PaymentsError bank bank_name boosted civil features generate grove model money random_forest record reference replay synthetic twin);
imports!(quorate_models::payments::bank: AccountBook AccountFinding Finding HARD_FLAG);
imports!(quorate_models::payments::boosted: scores);
imports!(quorate_models::payments::civil: DAY_SECONDS date day_of format_date format_time parse_date parse_time weekday);
imports!(quorate_models::payments::features: Columns FRACTION_BITS FeatureMatrix columns fixed);
imports!(quorate_models::payments::generate: BANKS DAYS FIRST_DAY MAX_ANOMALY_RATE MAX_ROWS Payments PaymentsSpec SyntheticPayments TRAINING_DAYS Written WrittenFiles write);
imports!(quorate_models::payments::grove: Growth scores);
imports!(quorate_models::payments::model: BankSide DEPTH PRIOR_ROWS Sample Side TRAINING_DAYS TREES forest_spec result_hash);
imports!(quorate_models::payments::money: Amount Currency);
imports!(quorate_models::payments::random_forest: Growth scores);
imports!(quorate_models::payments::record: ACCOUNT_COLUMNS ANOMALY_COLUMNS AccountRow Anomaly NETWORK_COLUMNS Payment accounts_of payments_of read_accounts read_accounts_with read_payments read_payments_with);
imports!(quorate_models::payments::reference: boosted cleartext plaintext replay);
imports!(quorate_models::payments::reference::boosted: scores);
imports!(quorate_models::payments::reference::cleartext: BankSide DEPTH MOST_ROWS PRIOR_ROWS PlainCounts Sample Side TREES Trained forest_spec sigma);
imports!(quorate_models::payments::reference::plaintext: BankSide DEPTH MOST_ROWS PRIOR_ROWS PlainCounts Sample Side TREES Trained forest_spec sigma);
imports!(quorate_models::payments::reference::replay: PaymentsReplay PaymentsReplayResult Repeated Replay network_columns repeat result_hash scores_of);
imports!(quorate_models::payments::replay: PaymentsReplay PaymentsReplayResult Repeated Replay network_columns repeat result_hash scores_of);
imports!(quorate_models::payments::synthetic: generate);
imports!(quorate_models::payments::synthetic::generate: BANKS DAYS FIRST_DAY MAX_ANOMALY_RATE MAX_ROWS Payments PaymentsSpec SyntheticPayments TRAINING_DAYS Written WrittenFiles write);
imports!(quorate_models::payments::twin: BankSide DEPTH MOST_ROWS PRIOR_ROWS PlainCounts Sample Side TREES Trained forest_spec sigma);
imports!(quorate_models::result_file: replace_file write_result);
imports!(quorate_models::schema_file: Agreed AgreedSchema Conflict PartySchema SchemaCheck SchemaDocument SchemaFile agree agree_on read_text shorten_toml_error);
imports!(quorate_models::scoring: MOST_LOST OTHERWISE RowsToScore);
imports!(quorate_models::table: Cell CellValue ColumnNumbers ComparisonStep CopyComparison DateOrder Dates Decimal Difference EncodedLine Evidence LevelIndex Levels NumberFormatEvidence Numbers Origin OwnColumns ReadOptions Reading Stamp Table TableCopyDecoder TableOrigin Value VectorFile Vectors args exact_number is_missing number spreadsheet_text stamp time_in_zone to_numpy);
imports!(quorate_models::table::args: TableArgs);
imports!(quorate_models::values: EncodedVector Unfit ValueError Values VectorLayout VectorValues unlimited_root);
imports!(quorate_models::vertical: block cleartext fit identify part plaintext_reference replay rows trees twin);
imports!(quorate_models::vertical::block: features fill_targets losses model_features standards targets);
imports!(quorate_models::vertical::cleartext: Joined JoinedRows Seeds);
imports!(quorate_models::vertical::fit: classified decisions explained held_out metrics);
imports!(quorate_models::vertical::identify: Case CaseRule Characters ColumnRule IdentifierRule MAX_COLUMNS lost_zeros);
imports!(quorate_models::vertical::part: document outputs);
imports!(quorate_models::vertical::plaintext_reference: Joined JoinedRows Seeds);
imports!(quorate_models::vertical::replay: Repeated Replay VerticalReplay VerticalReplayResult join model_hash repeat);
imports!(quorate_models::vertical::rows: OwnRows);
imports!(quorate_models::vertical::trees: LastModel LastModelGain OTHERS TreePart TreeReasons find_revealed hash_rows read_columns warn_of_rare_class warn_of_revealed);
imports!(quorate_models::vertical::twin: Joined JoinedRows Seeds);
imports!(quorate_protocols: aggregator card checks continuity enrol fedv hybrid_alpha ids job json machine masking model payload policy proved_bound pv4fad refusal registry rejection role round security_properties stored text threshold tlog wire workload);
imports!(quorate_protocols::aggregator: AggregatorMachine Event JobEvent Outputs);
imports!(quorate_protocols::aggregator::Event: Cancel Message Refused Wake);
imports!(quorate_protocols::aggregator::JobEvent: Cancel Message Refused Wake);
imports!(quorate_protocols::card: Card Guarantee SecurityProperties);
imports!(quorate_protocols::checks: Check disable holds);
imports!(quorate_protocols::checks::Check: Agreement AllPromises Bound BoundAnswers BoundHeader BoundSeed Budget CheckSlot Companions Enrolled Floor FreshMasks FreshRun HybridKey Indicator JobKeyCertified KeyEpoch KeyPosts Label LabelOnce Late MembersOnly Minima ModelHash ModelOnce NoGap OneGroup OneOpening OneSearch OneSet OneShare RunBinding SameValues SealedKey SealedPolicy SealedShape Signature StepOnce SumTag Tombstones Witness);
imports!(quorate_protocols::continuity: MAX_SUCCESSIONS SignedSuccession Succession check_own_keys check_witness follow keys_retired);
imports!(quorate_protocols::enrol: Enroll EnrollRequest Enrolled);
imports!(quorate_protocols::fedv: CARD PROTOCOL_ID ScoreExposure Shown aggregator align authority check_epoch executor label_account label_charge linear messages party shape_of spec tree_spec trees work);
imports!(quorate_protocols::fedv::aggregator: AggregatorJob AggregatorOutput Event Intersect Status VerticalAggregatorEvent VerticalAggregatorJob VerticalAggregatorOutput VerticalStatus);
imports!(quorate_protocols::fedv::aggregator::Event: Cancel Intersected Message Refused Wake);
imports!(quorate_protocols::fedv::aggregator::VerticalAggregatorEvent: Cancel Intersected Message Refused Wake);
imports!(quorate_protocols::fedv::align: AlignedRows Next Tags align_label next tags_header);
imports!(quorate_protocols::fedv::align::Next: Align Send Tags Wait);
imports!(quorate_protocols::fedv::authority: AuthorityJob AuthorityOutput EvaluateBatch VerticalAuthorityJob VerticalAuthorityOutput);
imports!(quorate_protocols::fedv::executor: BatchOpening Executor Opening);
imports!(quorate_protocols::fedv::linear: FEATURE_BITS FEATURE_CLIP Features PartyFeatures PartyWeights RESIDUAL_BITS RESIDUAL_CLIP TARGET_CLIP Targets WEIGHT_BITS WEIGHT_CLIP Weights batches decisions label_sampler label_sensitivity label_sigma own_products residuals);
imports!(quorate_protocols::fedv::linear::Targets: Classes Real);
imports!(quorate_protocols::fedv::messages: BatchFields BatchFreeze BatchOpen BatchPurpose BatchScored Commit EpochOpen EpochSecret Evaluate Gradient LeafRelay LeafRequest PartyView ProductAsk ProductKey Ready ScoreKey Scored SeedShare VerticalMessage VerticalPartyView root_of trained_hash);
imports!(quorate_protocols::fedv::messages::BatchPurpose: Score Train);
imports!(quorate_protocols::fedv::messages::VerticalMessage: Commit Evaluate Evaluated Gradient Leaves ProductAsk ProductKey Ready Relay ScoreAsk ScoreKey Scored SeedShare);
imports!(quorate_protocols::fedv::party: Event Mixed PartyJob PartyOutput PartyWork VerticalPartyEvent VerticalPartyJob VerticalPartyOutput VerticalPartyWork trees);
imports!(quorate_protocols::fedv::party::Event: Applied Combined Encrypted Opened Received View);
imports!(quorate_protocols::fedv::party::PartyWork: Apply Combine Encrypt EncryptFeatures Open);
imports!(quorate_protocols::fedv::party::VerticalPartyEvent: Applied Combined Encrypted Opened Received View);
imports!(quorate_protocols::fedv::party::VerticalPartyWork: Apply Combine Encrypt EncryptFeatures Open);
imports!(quorate_protocols::fedv::party::trees: TreePartyEvent TreePartyJob TreePartyOutput TreePartyWork);
imports!(quorate_protocols::fedv::party::trees::TreePartyEvent: Opened View);
imports!(quorate_protocols::fedv::party::trees::TreePartyWork: Ask Open Upload);
imports!(quorate_protocols::fedv::trees: MAX_TREE_BYTES OPENED_BITS grow leaf_noise leaf_sigma receiver residual_bits step worker);
imports!(quorate_protocols::fedv::trees::grow: DrawnNode DrawnSplit DrawnTree LEAF_BITS LEAF_ONE TreeColumn TreeDraft TreeGrower estimate_tree_fit);
imports!(quorate_protocols::fedv::trees::worker: OpenedStep TreeStep TreeWorker draw_dither round_to scale_labels);
imports!(quorate_protocols::fedv::trees::worker::OpenedStep: Discarded Scores Tree);
imports!(quorate_protocols::fedv::work: Batch Order Own Participant PartyBatch row_bits stored_rows with_stored);
imports!(quorate_protocols::hybrid_alpha: CARD PROTOCOL_ID);
imports!(quorate_protocols::ids: MAX_NAME_BYTES Name);
imports!(quorate_protocols::job: AcceptanceMinimums AcceptancePolicy Approval AuthorityKey Deadlines JobPackage MANIFEST_VERSION MAX_AUTHORITIES MAX_PARTIES Manifest Minima Outcome Privacy RosterEntry ThresholdSpec evaluation_key roster_root);
imports!(quorate_protocols::job::Outcome: Cancelled Done Failed);
imports!(quorate_protocols::job::Privacy: Noise None);
imports!(quorate_protocols::json: Hex32 JobRequest MAX_JSON_BYTES from_json);
imports!(quorate_protocols::machine: AuditEvent Bug Context Fact Output Peer);
imports!(quorate_protocols::machine::Output: Charge Log Refund Reject Send Work);
imports!(quorate_protocols::machine::Peer: Aggregator Authority Party);
imports!(quorate_protocols::masking: CARD PROTOCOL_ID openers);
imports!(quorate_protocols::model: BestTrees Boost BoostNode BoostSplit BoostTree Forest ModelError ModelState Moment MomentTable Newton Node Progress SCORE_BITS Steps TABLE_BITS Tree TreeNode factor mean_loss model_after model_after_all reaches rotation_seed solve tree_columns);
imports!(quorate_protocols::model::ModelError: Codec EverySum Length NotASum Round);
imports!(quorate_protocols::model::Progress: Boost FairSteps Forest Groups Mean Newton None Robust Steps Tree);
imports!(quorate_protocols::payload: CHECK_SLOTS Contribution LOSS_BITS MOMENT_BITS OpenedSum PayloadError PayloadKind PayloadSpec SLOPE_BITS TRIM_WORDS check_part pair plaintext_bytes read_sum unpair);
imports!(quorate_protocols::payload::PayloadError: CheckSlot Codec Length OutOfBound Rows);
imports!(quorate_protocols::payload::PayloadKind: Counts HeldOut Histogram Means Moments Pairs Rotated Sealed ShortProducts Slopes Statistics Vector Weights);
imports!(quorate_protocols::policy: Account BudgetAccount Charge JobCharges Ledger MAX_NOISED_ROUNDS MOST_EPSILON Mechanism NoiseSpec OWNER_DELTA PrivacyBudget RHO_BITS Spent Unit companions noise);
imports!(quorate_protocols::policy::Mechanism: Gaussian Laplace);
imports!(quorate_protocols::policy::Unit: Party Record);
imports!(quorate_protocols::policy::companions: CompanionHistory Companions Consent DataSet LEAST_COMPANIONS Tables tables_of);
imports!(quorate_protocols::policy::noise: NoiseError add_share can_be_drawn fault noised replayable_seed room_of round_scale scale_of sensitivity word_room);
imports!(quorate_protocols::policy::noise::NoiseError: Clip Payload Round Scale);
imports!(quorate_protocols::proved_bound: CARD PROTOCOL_ID);
imports!(quorate_protocols::pv4fad: BlobSource Blobs CARD Envelope Figures Job JobTools Keep MAX_CLASS_BITS MAX_COORDINATES MAX_LETTER_BYTES MAX_PAYMENTS MAX_QUERIED MAX_QUERY_ROWS PART_ROWS PROTOCOL_ID PaymentsJob PaymentsJobSpec PaymentsParams PaymentsTerms PvSpec QueryLimits RowId Side Terms World aggregator authority bank blob_hash ciphers_hash forest letters messages network relay rows_hash strict);
imports!(quorate_protocols::pv4fad::Side: Beneficiary Ordering);
imports!(quorate_protocols::pv4fad::aggregator: AggregatorJob PaymentsAggregatorJob);
imports!(quorate_protocols::pv4fad::authority: AuthorityJob AuthorityOutput AuthorityTools AuthorityWorld PaymentsAuthorityJob PaymentsAuthorityOutput);
imports!(quorate_protocols::pv4fad::bank: Accounts BankJob BankOutput BankTools BankWorld);
imports!(quorate_protocols::pv4fad::forest: BITS CLASSES Cells Forest ForestCells ForestError ForestSpec LABELS LeafScores MAX_CELLS MAX_COLUMNS MAX_DEPTH MAX_TREES ONE PaymentsForest Pool PooledRule Prior Range SCORE_BITS Scores Severity SplitRange Totals WEIGHT_BITS);
imports!(quorate_protocols::pv4fad::forest::ForestError: Range Shape Size);
imports!(quorate_protocols::pv4fad::forest::Severity: Clean Hard Soft);
imports!(quorate_protocols::pv4fad::letters: Close Collect Envelope MAX_LETTER_BYTES Mail PaymentsMessage RelayDelivery);
imports!(quorate_protocols::pv4fad::letters::PaymentsMessage: Answers Assigned Close Collect Letter Logged Mail);
imports!(quorate_protocols::pv4fad::messages: Account Assigned AssignmentLogged ByBank CellSumEvidence CellSums Evidence FlagAsk FlagPart FreezeAsk JoinComplete JoinEnd JoinPart JoinRow Joined Logged MAX_ACCOUNT_BYTES MAX_NAME_BYTES Message MessageRejected NO_CELL NoiseAsk NoiseShare OfJob OpenAsk OpeningRelease Opens Partial Picked PickedRows QueryAccounts QueryFields QueryTable Refused RelayedMessage Release ReleaseAsk SealedPartial SumAsk Summed assignment_hash);
imports!(quorate_protocols::pv4fad::messages::CellSumEvidence: Beneficiary Ordering);
imports!(quorate_protocols::pv4fad::messages::Evidence: Beneficiary Ordering);
imports!(quorate_protocols::pv4fad::messages::Message: Assigned Evidence FlagAsk FlagPart FreezeAsk Frozen JoinEnd JoinPart Joined Logged NoiseAsk NoiseShare OpenAsk Partial Picked PooledAsk QueryAsk Refused ReleaseAsk Released SumAsk Summed);
imports!(quorate_protocols::pv4fad::messages::Opens: Model Pooled Query);
imports!(quorate_protocols::pv4fad::messages::RelayedMessage: Assigned Evidence FlagAsk FlagPart FreezeAsk Frozen JoinEnd JoinPart Joined Logged NoiseAsk NoiseShare OpenAsk Partial Picked PooledAsk QueryAsk Refused ReleaseAsk Released SumAsk Summed);
imports!(quorate_protocols::pv4fad::network: Asked CellAssignment Layout NetworkJob NetworkOutput NetworkTools NetworkWorld Payment PaymentLayout PaymentQuery PaymentSides Phase Reaching VersionPhase);
imports!(quorate_protocols::pv4fad::network::Phase: Failed Flagged Frozen Joined Serving Setup Summed Trained);
imports!(quorate_protocols::pv4fad::network::VersionPhase: Failed Flagged Frozen Joined Serving Setup Summed Trained);
imports!(quorate_protocols::pv4fad::relay: Close Collect Envelope MAX_LETTER_BYTES Mail PaymentsMessage RelayDelivery);
imports!(quorate_protocols::pv4fad::relay::PaymentsMessage: Answers Assigned Close Collect Letter Logged Mail);
imports!(quorate_protocols::pv4fad::strict: Frozen FrozenCells PooledAsk Reached);
imports!(quorate_protocols::refusal: Code Culprit Refusal Rejection);
imports!(quorate_protocols::refusal::Code: BadCiphertext BadKey BadManifest BadPromises BadRoster BadShare BadSignature BadY BelowFloor BelowMinima BudgetSpent CheckSlot DataUnfit Difference Duplicate Expired KeysRetired LabelReuse LabelUsed Late Malformed MissingTombstones ModelMismatch NotFrozen NothingCommon OutOfOrder Overflow PartyLeft QuorumLost RateLimited ReceiptBroken Released SetTooSmall StateUnreadable StoreRolledBack Tombstoned TooLarge Unavailable UnknownJob UnknownParty UnknownRound UnsupportedVersion WrongLabel WrongLength WrongState);
imports!(quorate_protocols::refusal::Culprit: Aggregator Authority Party);
imports!(quorate_protocols::registry: PROTOCOLS ProtocolInfo);
imports!(quorate_protocols::rejection: Code Culprit Refusal Rejection);
imports!(quorate_protocols::rejection::Code: BadCiphertext BadKey BadManifest BadPromises BadRoster BadShare BadSignature BadY BelowFloor BelowMinima BudgetSpent CheckFailed CheckSlot DataUnfit Difference Duplicate Expired KeysRetired LabelReuse LabelUsed Late LogForked LogUnseen Malformed MissingTombstones ModelMismatch NoCompanions NotFrozen NothingCommon OutOfBound OutOfOrder Overflow PartyLeft QuorumLost RateLimited ReceiptBroken Released SetTooSmall StateUnreadable StoreRolledBack Tombstoned TooLarge Unavailable UnknownJob UnknownParty UnknownRound UnsupportedVersion WrongLabel WrongLength WrongState);
imports!(quorate_protocols::rejection::Culprit: Aggregator Authority Party);
imports!(quorate_protocols::role: Durability Role);
imports!(quorate_protocols::role::Durability: Now Soon WithNextStep);
imports!(quorate_protocols::round: STEP_KEY STEP_PARTIAL STEP_SUBMIT WIRE_ID aggregator authority bound keying messages model_field never_opened party);
imports!(quorate_protocols::round::aggregator: AggregatorEvent AggregatorJob AggregatorOutput Event Holding OpenSum Opened OpenedSumRef Outcome RoundStatus Status);
imports!(quorate_protocols::round::aggregator::AggregatorEvent: Cancel Message Opened Refused Wake);
imports!(quorate_protocols::round::aggregator::Event: Cancel Message Opened Refused Wake);
imports!(quorate_protocols::round::aggregator::Outcome: Cancelled Done Failed);
imports!(quorate_protocols::round::authority: AuthorityEvent AuthorityJob AuthorityOutput AuthorityWork CLOCK_SKEW_MS ComputeKey Directory Event KeyMember);
imports!(quorate_protocols::round::authority::AuthorityEvent: KeyReady Message Posted);
imports!(quorate_protocols::round::authority::AuthorityWork: Key Post);
imports!(quorate_protocols::round::authority::Event: KeyReady Message Posted);
imports!(quorate_protocols::round::bound: AnsweredProof BoundAnswer BoundClaim BoundProof BoundProver BoundQuery BoundRequest BoundVerifier ExpectedAnswers draw_coin read_answer);
imports!(quorate_protocols::round::bound::BoundRequest: Commit Prove);
imports!(quorate_protocols::round::keying: JobKey Keying PostWork);
imports!(quorate_protocols::round::messages: AbortCertificate AbortRequest AlreadySummed BlobRef BulkRef Freeze FuncKey Join KeyCall KeyPosted KeyRequest KeyTranscript Leave Message Partial PrepareRequest PrepareVote Promise PromiseRequest Receipt ResultRecord RoundFields RoundOpen SUBMIT_HEADER_BYTES ShareAsk ShareRefused SubmitHeader Summed Tombstone TombstoneRequest WIRE_VERSION reply_binding request_hash y_hash);
imports!(quorate_protocols::round::messages::Message: Approval FuncKey Join KeyAsk KeyPost KeyRequest Leave Partial Payments Promise PromiseRequest Receipt Refused Register Result RoundOpen ShareRefused Submit Summed Tombstone TombstoneRequest Vertical);
imports!(quorate_protocols::round::party: Event PartyJob PartyOutput PartyWork RoundPartyEvent);
imports!(quorate_protocols::round::party::Event: Key Open Posted Receipt Result Rotated Sealed Share ShareTaken Shared Summed Trained);
imports!(quorate_protocols::round::party::PartyWork: Post Seal Share Train);
imports!(quorate_protocols::round::party::RoundPartyEvent: Key Open Posted Receipt Result Retrain Rotated Sealed SealedWith Share ShareTaken Shared Summed Trained);
imports!(quorate_protocols::security_properties: Card Guarantee SecurityProperties);
imports!(quorate_protocols::stored: OPENED_MODEL RESULT Record SUBMITTED Stored);
imports!(quorate_protocols::text: Clean Escaped listed);
imports!(quorate_protocols::threshold: CARD PROTOCOL_ID);
imports!(quorate_protocols::tlog: checks cosigner entry exchange note policy receipt tiles tree verify);
imports!(quorate_protocols::tlog::checks: LogCheck);
imports!(quorate_protocols::tlog::checks::LogCheck: E1 E10 E11 E14 E2 E3 E4 E5 E6 E7 E8 E9);
imports!(quorate_protocols::tlog::cosigner: AddCheckpoint CosignError KnownLog MAX_KNOWN_LOGS cosign count_needed);
imports!(quorate_protocols::tlog::cosigner::CosignError: BadProof BadSignature Forked Malformed OtherSize UnknownLog);
imports!(quorate_protocols::tlog::entry: EntryBody EventText LogEntry LogStart LoggedStep SALT_BYTES SaltedEvent StepKind hash_origin);
imports!(quorate_protocols::tlog::entry::EntryBody: Begun Event Stated Step);
imports!(quorate_protocols::tlog::entry::StepKind: Frozen Promise Release Result Tombstone);
imports!(quorate_protocols::tlog::exchange: AGGREGATOR_LOG CheckpointQuery LogUpdate PartyCosignatures ProvedCosignature ProvedRelease RelayedQuery ReleaseCheck);
imports!(quorate_protocols::tlog::exchange::ReleaseCheck: Confirmed OtherSet Unproved);
imports!(quorate_protocols::tlog::note: CheckpointNote GAP_SUFFIX LogCheckpoint MAX_NOTE_BYTES MAX_SIGNATURES NoteKey has_gap origin_prefix parse_origin);
imports!(quorate_protocols::tlog::policy: ConfirmedJob LogPolicy MAX_POLICY_BYTES format_policy);
imports!(quorate_protocols::tlog::receipt: EntryProof);
imports!(quorate_protocols::tlog::tiles: TILE_HEIGHT TILE_WIDTH TilePath decode_bundle encode_bundle);
imports!(quorate_protocols::tlog::tree: LogTree MAX_PROOF_HASHES TreeNodes is_consistent is_included);
imports!(quorate_protocols::tlog::verify: BankRecords ClaimedModel ExportedFiles JobSummary LogFinding LogReport LogSummary LogVerdict LoggedAct ReleasedSetSummary SpentNoise verify_logs verify_model);
imports!(quorate_protocols::tlog::verify::LogVerdict: Contradiction Incomplete Proved);
imports!(quorate_protocols::wire: Body MAX_MESSAGE_BYTES MAX_NAME_BYTES Name Signature Signed Verified decode decode_first decode_own encode message submission);
imports!(quorate_protocols::wire::message: Message WIRE_ID WIRE_VERSION);
imports!(quorate_protocols::wire::submission: BLIND_BYTES BlobRef BulkRef Receipt SUBMIT_EXTENSION_BYTES SUBMIT_HEADER_BYTES SubmitExtension SubmitHeader);
imports!(quorate_protocols::workload: ATTACKS AdditiveLoss AdditiveModel AuditSpec AuditedTraining AverageSpec BATCH_PER_FEATURE BOOST_EDITION BUCKET_RATIO BayesSpec BayesTable BestTrees Block Boost BoostNode BoostSpec BoostSplit BoostStep BoostTree Buckets ByName COMPARED_GROUPS Column ColumnCells ColumnKind ColumnPart ColumnRole ColumnScaling CompareSpec DEFAULT_CODE EvaluateSpec EvaluatedSpec FALSE_ALARMS FINE_BINS FINE_LIMIT FairBy FairSpec Fairness Forest FullAuditSpec Gathered HistogramLayout HistogramSpec HistogramTable JOINED_BUCKETS JobTerms LOSS_STEPS LabelPrivacy LocalSpec MAX_BATCH MAX_BINS MAX_BLOCKS MAX_CLASS_BITS MAX_CLIP MAX_COLUMNS MAX_DEPTH MAX_DIM MAX_FRONTIER MAX_HIDDEN MAX_LEVELS MAX_NAME_BYTES MAX_OUTPUTS MAX_PAYMENTS MAX_QUERIED MAX_ROUNDS MAX_ROWS MAX_STEP_ROWS MAX_VERTICAL_FEATURES MAX_VERTICAL_ROWS MIN_CLIP MIN_TABLE_ROWS MISSING_LEVEL MOST_LOSS Missing ModelError ModelSpec ModelState Moment MomentTable NOISY_BINS NUMBER_CELLS NamedSchemas Newton NextSpec Node PART_ROWS Packed Part PaymentsJobSpec Progress Purpose PvSpec Quantity QueryLimits RealTarget Robust RobustBy RobustSpec SCORE_BINS SCORE_BITS SCORE_LIMIT SIDE_BUCKETS ScaledSpec Schema ScoredModel Splits StatsSpec StepSpec Steps SumSpec TABLE_BITS TableSpec TargetKind Terms TrainSpec Tree TreeNode TreeSpec TreeTable TuneKey TuneSpec VerticalModel VerticalSpec VerticalTrees WORKLOAD_TABLES WeightBounds Workload WorkloadDefinition WorkloadError WorkloadKind WorkloadTable add_schemas factor mean_loss model_after model_after_all reaches rotation_seed solve tree_columns);
imports!(quorate_protocols::workload::AdditiveLoss: Linear Logistic Softmax Svm);
imports!(quorate_protocols::workload::BoostStep: Cells Last Level Sketch);
imports!(quorate_protocols::workload::ColumnKind: Category Measure Month Numeric Role Weekday);
imports!(quorate_protocols::workload::ColumnPart: Levels Number);
imports!(quorate_protocols::workload::ColumnRole: Decreasing Increasing ValidationDate Weight);
imports!(quorate_protocols::workload::FairBy: Penalty Weights);
imports!(quorate_protocols::workload::LabelPrivacy: Noise Visible);
imports!(quorate_protocols::workload::Missing: Centre Marked Refused);
imports!(quorate_protocols::workload::ModelSpec: Logistic Mlp Svm);
imports!(quorate_protocols::workload::Part: Levels Number);
imports!(quorate_protocols::workload::Purpose: Counts Evaluate Moments Steps Sum Train);
imports!(quorate_protocols::workload::Quantity: Days Number);
imports!(quorate_protocols::workload::RobustBy: Legato Median TrimmedMean);
imports!(quorate_protocols::workload::Splits: Best Random);
imports!(quorate_protocols::workload::TargetKind: Classes Real);
imports!(quorate_protocols::workload::TuneKey: Depth Hidden L2 LearningRate MinRows Rounds Trees);
imports!(quorate_protocols::workload::VerticalModel: Additive Boost Linear Logistic Softmax Svm);
imports!(quorate_protocols::workload::Workload: Audit Average AverageByName Bayes Boost Compare Evaluate Evaluated Fair FullAudit Histogram Next Payments Robust Scaled Stats Sum SumByName Train Tree Tune Vertical);
imports!(quorate_protocols::workload::WorkloadError: Bounds Excluded Group Missing Name Parties Real RealBounds Repeated Role Scaling);
imports!(quorate_protocols::workload::WorkloadKind: Audit Average Bayes Boost Evaluate Payments Stats Sum Train Tree Tune Vertical);
imports!(quorate_runtime: accountant address api backoff blob bulk caller clock connections host identity invitations kept ledger lines machine pace ports service services store transport);
imports!(quorate_runtime::accountant: Accountant Books BudgetError BudgetLock JOB_CHARGES LedgerError Ledgers Turn);
imports!(quorate_runtime::address: AddressError is_local service_address);
imports!(quorate_runtime::api: AcceptedSubmissions AggregatorInfo AuthorityInfo Checkup FinalModel Finding FrozenRound JobCreated ListedAuthority ListedParty ListedToken MAX_FINAL_MODEL_BYTES MAX_OFFERS MAX_VIEW_RESULTS MAX_WAIT_MS NewBackup NewInvitation NewLine NewToken Offer Offered PackagesRequest PartyView PhaseMillis ProblemBody RoundReport ServiceAnswer TokenDetails TokenRequest TokenRole VerticalQuery VerticalView ViewQuery Weight WithSum encoded_key_mark key_mark);
imports!(quorate_runtime::backoff: Backoff);
imports!(quorate_runtime::blob: BRIEF_BYTES Blob BlobError BlobInfo BlobReader BlobStream BlobWriter Bulk BulkError BulkInfo BulkReader BulkWriter DAMAGED_ATTEMPTS MAX_ANSWER_BYTES MESSAGE_BYTES_HEADER Missing MissingChunks Opening PartialUpload Spool StreamedBody Transfer UploadStart WHOLE_BYTES WipedBytes WithChunks download upload);
imports!(quorate_runtime::bulk: BRIEF_BYTES Blob BlobError BlobInfo BlobReader BlobStream BlobWriter Bulk BulkError BulkInfo BulkReader BulkWriter DAMAGED_ATTEMPTS MAX_ANSWER_BYTES MESSAGE_BYTES_HEADER Missing MissingChunks Opening PartialUpload Spool StreamedBody Transfer UploadStart WHOLE_BYTES WipedBytes WithChunks download upload);
imports!(quorate_runtime::caller: CallerError LIFE_S Subject check claimed sign);
imports!(quorate_runtime::clock: noise_rng noise_seed now_ms os_rng);
imports!(quorate_runtime::connections: Connections Requests);
imports!(quorate_runtime::host: AppliedStep Host HostStep RoleStep);
imports!(quorate_runtime::identity: StoredIdentity load_or_create_identity);
imports!(quorate_runtime::invitations: INVITATION_HEADER Invitation InvitationLine Invited KnownService Line LineError MAX_LINE_BYTES ServiceKind Token lines_in proves read_proof);
imports!(quorate_runtime::kept: JobBlobs Kept);
imports!(quorate_runtime::ledger: Accountant Books BudgetError BudgetLock JOB_CHARGES LedgerError Ledgers Turn);
imports!(quorate_runtime::lines: INVITATION_HEADER Invitation InvitationLine Invited KnownService Line LineError MAX_LINE_BYTES ServiceKind Token lines_in proves read_proof);
imports!(quorate_runtime::machine: Kept Recorder StoredMachine StoredVersion in_context log_line rejected);
imports!(quorate_runtime::pace: Left Pace);
imports!(quorate_runtime::ports: compute in_process send spawn world);
imports!(quorate_runtime::ports::world: Application Plan ProcessId SimulatedService WorldPlan add_process begin crash end is_running note now serve spawn_in take_crashed);
imports!(quorate_runtime::service: Service);
imports!(quorate_runtime::services: address backoff caller connections invitations lines service transport);
imports!(quorate_runtime::services::address: AddressError is_local service_address);
imports!(quorate_runtime::services::backoff: Backoff);
imports!(quorate_runtime::services::caller: CallerError LIFE_S Subject check claimed sign);
imports!(quorate_runtime::services::connections: Connections Requests);
imports!(quorate_runtime::services::invitations: INVITATION_HEADER Invitation InvitationLine Invited KnownService Line LineError MAX_LINE_BYTES ServiceKind Token lines_in proves read_proof);
imports!(quorate_runtime::services::lines: INVITATION_HEADER Invitation InvitationLine Invited KnownService Line LineError MAX_LINE_BYTES ServiceKind Token lines_in proves read_proof);
imports!(quorate_runtime::services::service: Service);
imports!(quorate_runtime::services::transport: Ask CallError TOKEN_EXPIRED Transport client_builder proxied stay_here use_proxy);
imports!(quorate_runtime::store: AuditEntry AuditRecord Batch Blobs Copied DATABASE EnteredEvent Fact Leases LoggedFact NewStoreLocation Places Soon Store StoreError StoreKey StoreOptions Turn folder);
imports!(quorate_runtime::store::folder: Contents Room audit_events contents copy is_embedded is_of_aggregator machine_states records);
imports!(quorate_runtime::transport: Ask CallError TOKEN_EXPIRED Transport client_builder proxied stay_here use_proxy);
imports!(quorate_server: access aggregator audit_log authority bench commands demo driver facts http report);
imports!(quorate_server::access: AccessSetup ClientSecret Enrolment OPERATOR_TOKEN OidcSettings ROOT_CERTIFICATE Setup);
imports!(quorate_server::access::Enrolment: Invited Open);
imports!(quorate_server::aggregator: AggregatorConfig Config limits run serve);
imports!(quorate_server::authority: AuthorityConfig Config epochs recovery run serve);
imports!(quorate_server::authority::recovery: Renewed open_accounts recover rotate);
imports!(quorate_server::bench: BenchMatrix BenchSum cpu_ns payments run run_matrix vertical);
imports!(quorate_server::bench::payments: BenchPayments run);
imports!(quorate_server::bench::vertical: BenchVertical local run);
imports!(quorate_server::bench::vertical::local: Costs Link LocalJob LocalJobPlan Plan RoleLink RowSource Rows VerticalCosts);
imports!(quorate_server::bench::vertical::local::Link: AggregatorToAuthority AggregatorToHolder AggregatorToPassive AuthorityToAggregator HolderToAggregator PassiveToAggregator);
imports!(quorate_server::commands: Cli ExitStatus expand run);
imports!(quorate_server::commands::ExitStatus: Failure Success Usage);
imports!(quorate_server::demo: DemoModel Model Options RoundsOptions TOLERANCE attacks bench command data faults fleet job payments plain report rounds run sockets supervisor table_args threshold vertical);
imports!(quorate_server::demo::Model: Logistic Mlp);
imports!(quorate_server::demo::attacks: Attack AttackOptions DemoAttack Options compare run);
imports!(quorate_server::demo::bench: BenchMatrix BenchSum cpu_ns payments run run_matrix vertical);
imports!(quorate_server::demo::bench::payments: BenchPayments run);
imports!(quorate_server::demo::bench::vertical: BenchVertical local run);
imports!(quorate_server::demo::bench::vertical::local: Costs Link LocalJob LocalJobPlan Plan RoleLink RowSource Rows VerticalCosts);
imports!(quorate_server::demo::command: DemoArgs PlainArgs run);
imports!(quorate_server::demo::data: Bank DemoBank Input InputTable LearningSource Prepared PreparedData Source);
imports!(quorate_server::demo::faults: FaultSchedule Faults);
imports!(quorate_server::demo::fleet: AUTHORITIES COLLUDERS Fleet K_MIN);
imports!(quorate_server::demo::job: Aggregator AggregatorClient Followed OpenedRound WatchedRound is_passing);
imports!(quorate_server::demo::payments: Options PaymentsOptions run);
imports!(quorate_server::demo::plain: Frozen PlainConfig PlainParty RoundMembers in_own_process line retrain);
imports!(quorate_server::demo::report: AloneRow AreaRow AttackReport AttackRow AttemptMillis Comparison CostRow Curve DemoReport EpochRow Escaped HandledRow MeanAndDeviation PartyRow PaymentsPhaseRow PaymentsReport PhaseMillis RealRound RealRun RegimeRow RoleRow RoundRow SchemeComparison SchemeRow Spread ThresholdReport TrafficRow TreeFigures VerticalReport WireRow render_attack_html render_html render_payments_html render_table render_threshold_html render_trees_html render_vertical_html table_header);
imports!(quorate_server::demo::rounds: DemoModel Model Options RoundsOptions TOLERANCE plain run);
imports!(quorate_server::demo::rounds::plain: Frozen PlainConfig PlainParty RoundMembers in_own_process line retrain);
imports!(quorate_server::demo::sockets: Contacts);
imports!(quorate_server::demo::supervisor: Service ServiceProcess any_port isolate_command until_stopped);
imports!(quorate_server::demo::table_args: TableArgs);
imports!(quorate_server::demo::threshold: Model Options RUNS ThresholdDemoModel ThresholdOptions run);
imports!(quorate_server::demo::threshold::Model: Id3 Nn Svm);
imports!(quorate_server::demo::vertical: Cut Options VerticalOptions run);
imports!(quorate_server::demo::vertical::Cut: Even Known Named);
imports!(quorate_server::driver: Done Driver Failure Transition culprit_text parse_hash);
imports!(quorate_server::driver::Failure: Bug Interrupted Refused Store Unreadable);
imports!(quorate_server::http: Access Caller Door HttpCaller Limits PeerFilter Problem Readiness Server app blob bulk door limits observe peer_filter problem serve tls);
imports!(quorate_server::http::Access: Anyone Loopback);
imports!(quorate_server::http::blob: chunk_response leaves_response missing_response receive_chunk receive_opening receive_whole);
imports!(quorate_server::http::bulk: chunk_response leaves_response missing_response receive_chunk receive_opening receive_whole);
imports!(quorate_server::http::door: Door PeerFilter);
imports!(quorate_server::http::limits: Limits body_limit collect);
imports!(quorate_server::http::observe: LogFormat METRICS MetricDefinition MetricKind REQUEST_ID Readiness end_logs init_logs);
imports!(quorate_server::http::observe::LogFormat: Json Pretty);
imports!(quorate_server::http::observe::MetricKind: Counter Gauge Histogram);
imports!(quorate_server::http::peer_filter: Door PeerFilter);
imports!(quorate_server::http::problem: Answer PROBLEM_JSON Problem);
imports!(quorate_server::http::serve: Access Caller HttpCaller Server hangups signals);
imports!(quorate_server::http::tls: Tls TlsFiles certificates hostname not_after own_names);
imports!(quorate_server::report: AloneRow AreaRow AttackReport AttackRow AttemptMillis Comparison CostRow Curve DemoReport EpochRow Escaped HandledRow MeanAndDeviation PartyRow PaymentsPhaseRow PaymentsReport PhaseMillis RealRound RealRun RegimeRow RoleRow RoundRow SchemeComparison SchemeRow Spread ThresholdReport TrafficRow TreeFigures VerticalReport WireRow render_attack_html render_html render_payments_html render_table render_threshold_html render_trees_html render_vertical_html table_header);
members!(quorate_protocols::fedv::work::Own: apply blinds_seed commitment contribution encrypt encrypt_features gradients group_key noise_seed open order order_seed product_asks residuals seed_shares step_holder trained_salt uncover weights_seed);
members!(quorate_protocols::pv4fad::Figures: check classes coordinates floor lanes noise_divisor of part_len pooled_sigma sigma);
members!(quorate_protocols::pv4fad::PvSpec: cells names);
members!(quorate_server::http::Door: new);
const _: () = { use quorate_client::CsvTrainer as This;
    fn check(a0: &mut This, a1: &quorate_protocols::job::Manifest) { is!(<This>::check(a0, a1), anyhow::Result<()>); }
    fn losing(a0: This, a1: f64) { is!(<This>::losing(a0, a1), This); }
    fn losses(a0: &This) { is!(<This>::losses(a0), &[quorate_client::learn::data::UnusableValues]); }
    fn lost(a0: &This) { is!(<This>::lost(a0), Option<&str>); }
    fn new(a0: quorate_protocols::ids::Name, a1: impl Into<std::path::PathBuf>) { is!(<This>::new(a0, a1), This); }
    fn notes(a0: &This) { is!(<This>::notes(a0), &[String]); }
    fn of(a0: quorate_protocols::ids::Name, a1: quorate_client::table::TableOrigin) { is!(<This>::of(a0, a1), This); }
    fn reading(a0: This, a1: quorate_client::table::ReadOptions, a2: quorate_client::table::OwnColumns) { is!(<This>::reading(a0, a1, a2), This); }
    fn weighing(a0: This, a1: u64) { is!(<This>::weighing(a0, a1), This); }
    fn with_replayable_noise(a0: This, a1: &[u8]) { is!(<This>::with_replayable_noise(a0, a1), This); }
};
const _: () = { use quorate_client::JobSpec as This;
    fn check_values(a0: &This) { is!(<This>::check_values(a0), Result<(), quorate_protocols::rejection::Rejection>); }
    fn choose_proof(a0: Option<&str>, a1: Option<quorate_protocols::workload::Robust>) { is!(<This>::choose_proof(a0, a1), bool); }
    fn into_manifest(a0: This, a1: quorate_protocols::ids::Name, a2: quorate_crypto::keys::VerifyKey, a3: Vec<quorate_protocols::job::AuthorityKey>, a4: [u8; 16]) { is!(<This>::into_manifest(a0, a1, a2, a3, a4), Result<quorate_protocols::job::Manifest, quorate_protocols::rejection::Rejection>); }
    fn of_average(a0: &str, a1: u32, a2: quorate_protocols::workload::AverageSpec) { is!(<This>::of_average(a0, a1, a2), This); }
    fn of_sum(a0: &str, a1: u32, a2: quorate_protocols::workload::SumSpec) { is!(<This>::of_sum(a0, a1, a2), This); }
    fn of_training(a0: &str, a1: u32, a2: quorate_protocols::workload::TrainSpec) { is!(<This>::of_training(a0, a1, a2), This); }
    fn of_workload(a0: &str, a1: u32, a2: quorate_protocols::workload::Workload) { is!(<This>::of_workload(a0, a1, a2), This); }
    fn proves_bound_by_default(a0: &This) { is!(<This>::proves_bound_by_default(a0), bool); }
    fn shape(value: &This) { match value { This { title, scheme, suite, ring, frac_bits, clip, max_parties, quorum, k_min, colluders, collect_seconds, grace_seconds, key_seconds, max_attempts, held_out, fair, robust, privacy, threshold, sum, train, tree, bayes, vertical, payments, average, stats, boost, tune, evaluate, audit, next } => { is!(title, &String); is!(scheme, &String); is!(suite, &String); is!(ring, &u32); is!(frac_bits, &u8); is!(clip, &f64); is!(max_parties, &u32); is!(quorum, &u32); is!(k_min, &u32); is!(colluders, &u32); is!(collect_seconds, &f64); is!(grace_seconds, &f64); is!(key_seconds, &f64); is!(max_attempts, &u16); is!(held_out, &Option<f64>); is!(fair, &Option<quorate_protocols::workload::Fairness>); is!(robust, &Option<quorate_protocols::workload::Robust>); is!(privacy, &Option<quorate_client::api::PrivacyTable>); is!(threshold, &Option<quorate_client::api::ThresholdTable>); is!(sum, &Option<quorate_protocols::workload::SumSpec>); is!(train, &Option<quorate_protocols::workload::TrainSpec>); is!(tree, &Option<quorate_protocols::workload::TreeTable>); is!(bayes, &Option<quorate_protocols::workload::BayesTable>); is!(vertical, &Option<quorate_protocols::workload::VerticalSpec>); is!(payments, &Option<quorate_protocols::pv4fad::PaymentsJobSpec>); is!(average, &Option<quorate_protocols::workload::AverageSpec>); is!(stats, &Option<quorate_protocols::workload::StatsSpec>); is!(boost, &Option<quorate_protocols::workload::BoostSpec>); is!(tune, &Option<quorate_protocols::workload::TuneSpec>); is!(evaluate, &Option<quorate_protocols::workload::EvaluateSpec>); is!(audit, &Option<quorate_protocols::workload::AuditSpec>); is!(next, &Option<String>); } } }
    fn with_proved_bound(a0: This) { is!(<This>::with_proved_bound(a0), Result<This, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_client::LocalTraining as This;
    fn compare<Implementor: This>(a0: &mut Implementor, a1: &quorate_protocols::job::Manifest, a2: &quorate_protocols::model::ModelState) { is!(<Implementor as This>::compare(a0, a1, a2), anyhow::Result<Option<quorate_client::learn::compare::JointAndOwn>>); }
    fn contribution<Implementor: This>(a0: &mut Implementor, a1: &quorate_protocols::job::Manifest, a2: u32, a3: &quorate_protocols::model::ModelState) { is!(<Implementor as This>::contribution(a0, a1, a2, a3), anyhow::Result<quorate_protocols::payload::Contribution>); }
    fn doubts<Implementor: This>(a0: &mut Implementor, a1: &quorate_protocols::job::Manifest, a2: &quorate_protocols::model::ModelState) { is!(<Implementor as This>::doubts(a0, a1, a2), anyhow::Result<Vec<String>>); }
    fn forget<Implementor: This>(a0: &mut Implementor) { is!(<Implementor as This>::forget(a0), ()); }
    fn noise_seed<Implementor: This>(a0: &Implementor, a1: u32) { is!(<Implementor as This>::noise_seed(a0, a1), Option<[u8; 32]>); }
    fn numbers<Implementor: This>(a0: &mut Implementor) { is!(<Implementor as This>::numbers(a0), Option<quorate_client::numbers::VectorDigest>); }
    fn plaintext<Implementor: This>(a0: &mut Implementor, a1: &quorate_protocols::job::Manifest, a2: u32, a3: &quorate_protocols::model::ModelState) { is!(<Implementor as This>::plaintext(a0, a1, a2, a3), anyhow::Result<Option<zeroize::Zeroizing<Vec<u8>>>>); }
    fn remember<Implementor: This>(a0: &mut Implementor, a1: quorate_client::table_memory::TableMemory) { is!(<Implementor as This>::remember(a0, a1), ()); }
};
const _: () = { use quorate_client::Party as This;
    fn accepts(a0: &This, a1: &quorate_protocols::job::Manifest) { is!(<This>::accepts(a0, a1), Result<(), quorate_protocols::rejection::Rejection>); }
    fn bring(a0: &This, a1: quorate_crypto::merkle::Hash, a2: quorate_client::party::DataSource) { is!(output(<This>::bring(a0, a1, a2)), anyhow::Result<quorate_client::party::PartyData>); }
    fn check_admission(a0: &This) { is!(output(<This>::check_admission(a0)), Result<(), quorate_client::PartyError>); }
    fn close(a0: This) { is!(output(<This>::close(a0)), ()); }
    fn connect(a0: quorate_client::PartyConfig) { is!(output(<This>::connect(a0)), Result<This, quorate_client::PartyError>); }
    fn connect_with(a0: quorate_client::PartyConfig, a1: &quorate_client::store::StoreOptions) { is!(output(<This>::connect_with(a0, a1)), Result<This, quorate_client::PartyError>); }
    fn decide_seen_alone(a0: &This, a1: bool) { is!(output(<This>::decide_seen_alone(a0, a1)), Result<(), quorate_client::PartyError>); }
    fn enter(a0: &This, a1: quorate_crypto::merkle::Hash) { is!(output(<This>::enter(a0, a1)), Result<(), quorate_client::PartyError>); }
    fn entry(a0: &This) { is!(<This>::entry(a0), &quorate_protocols::job::RosterEntry); }
    fn erase_rows(a0: &This, a1: quorate_crypto::merkle::Hash, a2: &quorate_protocols::job::Outcome) { is!(output(<This>::erase_rows(a0, a1, a2)), Result<(), quorate_client::PartyError>); }
    fn find_earlier_sum(a0: &This, a1: &quorate_protocols::job::Manifest, a2: u32, a3: &mut dyn quorate_client::LocalTraining) { is!(output(<This>::find_earlier_sum(a0, a1, a2, a3)), Result<Option<quorate_protocols::json::Hex32>, quorate_client::PartyError>); }
    fn jobs(a0: &This) { is!(output(<This>::jobs(a0)), Result<Vec<quorate_client::api::JobStatus>, quorate_client::PartyError>); }
    fn join(a0: &This, a1: quorate_crypto::merkle::Hash) { is!(output(<This>::join(a0, a1)), Result<(), quorate_client::PartyError>); }
    fn joined(a0: &This) { is!(output(<This>::joined(a0)), Result<Vec<quorate_protocols::json::Hex32>, quorate_client::PartyError>); }
    fn leave(a0: &This, a1: quorate_crypto::merkle::Hash, a2: quorate_protocols::rejection::Code) { is!(output(<This>::leave(a0, a1, a2)), Result<(), quorate_client::PartyError>); }
    fn limit_sealed_trainings(a0: &This, a1: Option<u32>) { is!(<This>::limit_sealed_trainings(a0, a1), ()); }
    fn manifest(a0: &This, a1: quorate_crypto::merkle::Hash) { is!(output(<This>::manifest(a0, a1)), Result<quorate_protocols::job::Manifest, quorate_client::PartyError>); }
    fn manifests(a0: &This, a1: &[quorate_protocols::json::Hex32]) { is!(output(<This>::manifests(a0, a1)), Result<std::collections::BTreeMap<quorate_protocols::json::Hex32, quorate_protocols::job::Manifest>, quorate_client::PartyError>); }
    fn may_join(a0: &This, a1: &quorate_protocols::job::Manifest) { is!(output(<This>::may_join(a0, a1)), Result<(), quorate_client::PartyError>); }
    fn mean(a0: &This, a1: quorate_crypto::merkle::Hash) { is!(output(<This>::mean(a0, a1)), Result<Option<(quorate_client::party::Mean, Vec<f64>)>, quorate_client::PartyError>); }
    fn model(a0: &This, a1: quorate_crypto::merkle::Hash, a2: &quorate_client::party::Finished) { is!(output(<This>::model(a0, a1, a2)), Result<quorate_client::learn::model_file::ModelFile, quorate_client::PartyError>); }
    fn model_document(a0: &This, a1: quorate_crypto::merkle::Hash, a2: &quorate_client::party::Finished) { is!(output(<This>::model_document(a0, a1, a2)), Result<quorate_client::learn::model_document::ModelDocument, quorate_client::PartyError>); }
    fn name(a0: &This) { is!(<This>::name(a0), &quorate_protocols::ids::Name); }
    fn offer(a0: &This, a1: &[quorate_protocols::json::Hex32]) { is!(output(<This>::offer(a0, a1)), Result<Option<quorate_protocols::json::Hex32>, quorate_client::PartyError>); }
    fn preview(a0: &This, a1: &quorate_protocols::job::Manifest, a2: quorate_client::party::DataSource) { is!(output(<This>::preview(a0, a1, a2)), anyhow::Result<Vec<quorate_client::PartyEvent>>); }
    fn report(a0: &This, a1: &quorate_client::PartyEvent) { is!(<This>::report(a0, a1), ()); }
    fn require_cosigned(a0: &This, a1: bool) { is!(<This>::require_cosigned(a0, a1), ()); }
    fn require_sealed(a0: &This, a1: bool) { is!(<This>::require_sealed(a0, a1), ()); }
    fn require_verified(a0: &This, a1: bool) { is!(<This>::require_verified(a0, a1), ()); }
    fn results(a0: &This, a1: quorate_crypto::merkle::Hash) { is!(output(<This>::results(a0, a1)), Result<Vec<quorate_protocols::wire::Signed<quorate_protocols::round::messages::ResultRecord>>, quorate_client::PartyError>); }
    fn rounds(a0: &This, a1: quorate_crypto::merkle::Hash) { is!(output(<This>::rounds(a0, a1)), Result<quorate_client::party::Rounds, quorate_client::PartyError>); }
    fn run(a0: &This, a1: quorate_crypto::merkle::Hash, a2: impl quorate_client::LocalTraining + 'static) { is!(output(<This>::run(a0, a1, a2)), Result<quorate_client::party::Finished, quorate_client::PartyError>); }
    fn run_payments(a0: &This, a1: quorate_crypto::merkle::Hash, a2: quorate_client::party::PaymentsPart) { is!(output(<This>::run_payments(a0, a1, a2)), Result<quorate_client::party::PaymentsFinished, quorate_client::PartyError>); }
    fn run_vertical(a0: &This, a1: quorate_crypto::merkle::Hash, a2: quorate_client::table::Table) { is!(output(<This>::run_vertical(a0, a1, a2)), Result<quorate_client::party::VerticalFinished, quorate_client::PartyError>); }
    fn run_vertical_trees(a0: &This, a1: quorate_crypto::merkle::Hash, a2: quorate_client::table::Table) { is!(output(<This>::run_vertical_trees(a0, a1, a2)), Result<quorate_client::party::VerticalTreesFinished, quorate_client::PartyError>); }
    fn running_jobs(a0: &This) { is!(output(<This>::running_jobs(a0)), Result<Vec<quorate_client::api::JobStatus>, quorate_client::PartyError>); }
    fn running_jobs_after(a0: &This, a1: Option<quorate_protocols::json::Hex32>, a2: usize) { is!(output(<This>::running_jobs_after(a0, a1, a2)), Result<Vec<quorate_client::api::JobStatus>, quorate_client::PartyError>); }
    fn set_seen_alone(a0: &This, a1: bool) { is!(<This>::set_seen_alone(a0, a1), ()); }
    fn status(a0: &This, a1: quorate_crypto::merkle::Hash) { is!(output(<This>::status(a0, a1)), Result<quorate_client::api::JobStatus, quorate_client::PartyError>); }
    fn sum(a0: &This, a1: quorate_crypto::merkle::Hash, a2: impl FnMut(u32) -> anyhow::Result<Vec<i64>> + Send + 'static) { is!(output(<This>::sum(a0, a1, a2)), Result<Vec<quorate_client::party::SumResult>, quorate_client::PartyError>); }
    fn summed_before(a0: &This, a1: &quorate_protocols::job::Manifest, a2: u32, a3: quorate_protocols::payload::Contribution) { is!(output(<This>::summed_before(a0, a1, a2, a3)), Result<Option<quorate_protocols::json::Hex32>, quorate_client::PartyError>); }
    fn workload(a0: &This, a1: quorate_crypto::merkle::Hash) { is!(output(<This>::workload(a0, a1)), Result<quorate_protocols::workload::Workload, quorate_client::PartyError>); }
};
const _: () = { use quorate_client::PartyConfig as This;
    fn authority(a0: This, a1: &str) { is!(<This>::authority(a0, a1), This); }
    fn joined(a0: impl Into<std::path::PathBuf>, a1: &quorate_client::store::StoreOptions) { is!(output(<This>::joined(a0, a1)), Result<This, quorate_client::PartyError>); }
    fn new(a0: &str, a1: &str, a2: impl Into<std::path::PathBuf>) { is!(<This>::new(a0, a1, a2), Result<This, quorate_client::PartyError>); }
    fn on_event(a0: This, a1: impl Fn(&quorate_client::PartyEvent) + Send + Sync + 'static) { is!(<This>::on_event(a0, a1), This); }
    fn shape(value: &This) { match value { This { name, tenant, aggregator, authorities, store, minima, allow_repeated_plaintexts, max_epsilon, data_set, noise_seed, replayable, patience, events } => { is!(name, &quorate_protocols::ids::Name); is!(tenant, &Option<quorate_protocols::ids::Name>); is!(aggregator, &String); is!(authorities, &Vec<String>); is!(store, &std::path::PathBuf); is!(minima, &quorate_protocols::job::AcceptanceMinimums); is!(allow_repeated_plaintexts, &bool); is!(max_epsilon, &Option<f64>); is!(data_set, &Option<quorate_protocols::ids::Name>); is!(noise_seed, &Option<[u8; 32]>); is!(replayable, &bool); is!(patience, &std::time::Duration); is!(events, &quorate_client::party::Events); } } }
};
const _: () = { use quorate_client::PartyError as This;
    fn shape(value: &This) { match value { This::Config { 0: f0 } => { is!(f0, &String); } This::ChangedPin { 0: f0 } => { is!(f0, &String); } This::NameTaken { name, authority } => { is!(name, &quorate_protocols::ids::Name); is!(authority, &quorate_protocols::ids::Name); } This::Call { 0: f0 } => { is!(f0, &quorate_client::transport::CallError); } This::Refused { 0: f0 } => { is!(f0, &quorate_protocols::rejection::Rejection); } This::Training { 0: f0 } => { is!(f0, &anyhow::Error); } This::Repeated { round, before } => { is!(round, &u32); is!(before, &String); } This::VoidSum { round, why } => { is!(round, &u32); is!(why, &String); } This::SeenAlone { title } => { is!(title, &String); } This::RevealingScores { 0: f0 } => { is!(f0, &String); } This::LeftOut { title } => { is!(title, &String); } This::OtherParties { data_set, before, differ } => { is!(data_set, &quorate_protocols::ids::Name); is!(before, &String); is!(differ, &String); } This::Ended { 0: f0 } => { is!(f0, &quorate_client::api::JobOutcome); } This::Engine { 0: f0 } => { is!(f0, &quorate_client::engine::EngineError); } This::Bulk { 0: f0 } => { is!(f0, &quorate_client::blob::BlobError); } This::Store { 0: f0 } => { is!(f0, &quorate_client::store::StoreError); } This::Bug { 0: f0 } => { is!(f0, &quorate_protocols::machine::Bug); } _other => {} } }
};
const _: () = { use quorate_client::PartyEvent as This;
    fn shape(value: &This) { match value { This::Connected { party, epoch } => { is!(party, &quorate_protocols::ids::Name); is!(epoch, &u32); } This::ClockSkew { peer, skew_ms } => { is!(peer, &String); is!(skew_ms, &i64); } This::Joined { job, title, round, rounds } => { is!(job, &quorate_protocols::json::Hex32); is!(title, &String); is!(round, &u32); is!(rounds, &u32); } This::RoundEntered { round, attempt } => { is!(round, &u32); is!(attempt, &u16); } This::Trained { round, ms } => { is!(round, &u32); is!(ms, &u64); } This::Sealed { round, bytes, ms } => { is!(round, &u32); is!(bytes, &u64); is!(ms, &u64); } This::RowsCompared { common, unmatched, repeated, unnamed } => { is!(common, &u32); is!(unmatched, &u32); is!(repeated, &u32); is!(unnamed, &u32); } This::DataLost { column, rows, clipped, unknown, missing, detail } => { is!(column, &String); is!(rows, &usize); is!(clipped, &usize); is!(unknown, &usize); is!(missing, &usize); is!(detail, &String); } This::DataNote { detail } => { is!(detail, &String); } This::Left { job, code } => { is!(job, &quorate_protocols::json::Hex32); is!(code, &String); } This::Unchanged { round, job } => { is!(round, &u32); is!(job, &quorate_protocols::json::Hex32); } This::VoidsSum { round, why } => { is!(round, &u32); is!(why, &String); } This::Receipt { round, bytes, ms } => { is!(round, &u32); is!(bytes, &u64); is!(ms, &u64); } This::KeyAccepted { key, holder } => { is!(key, &quorate_protocols::json::Hex32); is!(holder, &bool); } This::KeyPosted { step, ms } => { is!(step, &u16); is!(ms, &u64); } This::Shared { round, members, bytes, ms } => { is!(round, &u32); is!(members, &usize); is!(bytes, &u64); is!(ms, &u64); } This::BudgetSpent { round, detail } => { is!(round, &u32); is!(detail, &String); } This::Result { round, attempt, members, included, rows, loss, state } => { is!(round, &u32); is!(attempt, &u16); is!(members, &usize); is!(included, &bool); is!(rows, &Option<u64>); is!(loss, &Option<f64>); is!(state, &Option<quorate_protocols::json::Hex32>); } This::Progress { round, rounds, seconds_left, detail } => { is!(round, &u32); is!(rounds, &u32); is!(seconds_left, &u64); is!(detail, &String); } This::Evaluated { 0: f0 } => { is!(f0, &quorate_client::api::Evaluation); } This::Compared { 0: f0 } => { is!(f0, &quorate_client::learn::compare::JointAndOwn); } This::Handled { message, ms } => { is!(message, &String); is!(ms, &u64); } This::Phase { phase, lost } => { is!(phase, &String); is!(lost, &Vec<quorate_protocols::ids::Name>); } This::Scored { query, rows, ms } => { is!(query, &u64); is!(rows, &usize); is!(ms, &u64); } This::Refused { code, detail } => { is!(code, &String); is!(detail, &String); } This::Waiting { why } => { is!(why, &String); } This::PassedBy { job, title, why } => { is!(job, &quorate_protocols::json::Hex32); is!(title, &String); is!(why, &String); } This::ModelKept { model, result } => { is!(model, &String); is!(result, &String); } This::Finished { outcome, rounds, state } => { is!(outcome, &quorate_client::api::JobOutcome); is!(rounds, &u32); is!(state, &quorate_protocols::json::Hex32); } This::ComparedErrors { 0: f0 } => { is!(f0, &quorate_client::learn::compare::JointAndOwnErrors); } _other => {} } }
};
const _: () = { use quorate_client::accountant::Accountant as This;
    fn check(a0: &This, a1: &quorate_client::store::Store, a2: &quorate_protocols::policy::Charge) { is!(output(<This>::check(a0, a1, a2)), Result<(), quorate_client::accountant::BudgetError>); }
    fn has_entry(a0: &quorate_client::store::Store, a1: &quorate_crypto::merkle::Hash) { is!(output(<This>::has_entry(a0, a1)), Result<bool, quorate_client::store::StoreError>); }
    fn limit(a0: &This) { is!(<This>::limit(a0), Option<f64>); }
    fn new(a0: Option<f64>, a1: Option<quorate_protocols::ids::Name>) { is!(<This>::new(a0, a1), This); }
    fn settle<M: Sync, W: Sync>(a0: &This, a1: &quorate_client::store::Store, a2: &[quorate_protocols::machine::Output<M, W>], a3: quorate_client::store::Batch) { is!(output(<This>::settle::<M, W>(a0, a1, a2, a3)), Result<(quorate_client::store::Batch, Option<quorate_client::accountant::BudgetLock<'_>>), quorate_client::accountant::BudgetError>); }
    fn spent(a0: &quorate_client::store::Store, a1: f64) { is!(output(<This>::spent(a0, a1)), Result<Vec<quorate_protocols::policy::Spent>, quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::accountant::Books as This;
    fn add(a0: &mut This, a1: &quorate_protocols::ids::Name, a2: quorate_crypto::merkle::Hash, a3: &quorate_protocols::policy::JobCharges) { is!(<This>::add(a0, a1, a2, a3), ()); }
    fn knows(a0: &This, a1: &quorate_crypto::merkle::Hash) { is!(<This>::knows(a0, a1), bool); }
    fn merge(a0: &mut This, a1: &This) { is!(<This>::merge(a0, a1), ()); }
    fn read(a0: &quorate_client::store::Store) { is!(output(<This>::read(a0)), Result<This, quorate_client::store::StoreError>); }
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &std::collections::BTreeMap<quorate_protocols::ids::Name, std::collections::BTreeMap<quorate_crypto::merkle::Hash, quorate_protocols::policy::JobCharges>>); } } }
    fn write(a0: &This, a1: quorate_client::store::Batch) { is!(<This>::write(a0, a1), quorate_client::store::Batch); }
};
const _: () = { use quorate_client::accountant::BudgetError as This;
    fn shape(value: &This) { match value { This::Refused { 0: f0 } => { is!(f0, &quorate_protocols::rejection::Rejection); } This::Store { 0: f0 } => { is!(f0, &quorate_client::store::StoreError); } } }
};
const _: () = { use quorate_client::accountant::JOB_CHARGES as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_client::address::is_local as This;
    fn is_local(a0: &str) { is!(This(a0), bool); }
};
const _: () = { use quorate_client::address::service_address as This;
    fn service_address(a0: &str) { is!(This(a0), Result<String, quorate_client::address::AddressError>); }
};
const _: () = { use quorate_client::api::AcceptedSubmissions as This;
    fn CURRENT() { is!(&<This>::CURRENT, &This); }
    fn shape(value: &This) { match value { This { submit_header } => { is!(submit_header, &u16); } } }
    fn takes_extensions(a0: This) { is!(<This>::takes_extensions(a0), bool); }
};
const _: () = { use quorate_client::api::AggregatorInfo as This;
    fn shape(value: &This) { match value { This { tenant, verify, authorities, now_ms } => { is!(tenant, &quorate_protocols::ids::Name); is!(verify, &quorate_protocols::json::Hex32); is!(authorities, &Vec<quorate_client::api::ListedAuthority>); is!(now_ms, &Option<u64>); } } }
};
const _: () = { use quorate_client::api::AuthorityInfo as This;
    fn key(a0: &This) { is!(<This>::key(a0), quorate_protocols::job::AuthorityKey); }
    fn new(a0: &quorate_protocols::ids::Name, a1: &quorate_protocols::job::AuthorityKey) { is!(<This>::new(a0, a1), This); }
    fn shape(value: &This) { match value { This { name, tenant, epoch, verify, exchange, now_ms } => { is!(name, &quorate_protocols::ids::Name); is!(tenant, &quorate_protocols::ids::Name); is!(epoch, &u32); is!(verify, &quorate_protocols::json::Hex32); is!(exchange, &quorate_protocols::json::Hex32); is!(now_ms, &Option<u64>); } } }
};
const _: () = { use quorate_client::api::BudgetQuery as This;
    fn shape(value: &This) { match value { This { delta } => { is!(delta, &f64); } } }
};
const _: () = { use quorate_client::api::CalibrationBin as This;
    fn shape(value: &This) { match value { This { predicted, observed, rows } => { is!(predicted, &f64); is!(observed, &f64); is!(rows, &u64); } } }
};
const _: () = { use quorate_client::api::Checkup as This;
    fn shape(value: &This) { match value { This { address, findings } => { is!(address, &String); is!(findings, &Vec<quorate_client::api::Finding>); } } }
};
const _: () = { use quorate_client::api::CreateQuery as This;
    fn shape(value: &This) { match value { This { earlier_job, earlier_model } => { is!(earlier_job, &Option<quorate_protocols::json::Hex32>); is!(earlier_model, &Option<quorate_protocols::json::Hex32>); } } }
};
const _: () = { use quorate_client::api::EarlierModel as This;
    fn shape(value: &This) { match value { This { job, model } => { is!(job, &quorate_protocols::json::Hex32); is!(model, &quorate_protocols::json::Hex32); } } }
};
const _: () = { use quorate_client::api::Evaluation as This;
    fn cases(a0: &This) { is!(<This>::cases(a0), Option<u64>); }
    fn coarse_alerts(a0: &This) { is!(<This>::coarse_alerts(a0), Vec<quorate_client::learn::held_out::AlertBin>); }
    fn doubt(a0: &This) { is!(<This>::doubt(a0), Option<String>); }
    fn of_sum(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: u32, a3: &quorate_protocols::payload::OpenedSum) { is!(<This>::of_sum(a0, a1, a2, a3), Option<This>); }
    fn shape(value: &This) { match value { This { round, rows, auc, log_loss, rmse, average_precision, recall, alerts, calibration } => { is!(round, &u32); is!(rows, &u64); is!(auc, &Option<f64>); is!(log_loss, &Option<f64>); is!(rmse, &Option<f64>); is!(average_precision, &Option<f64>); is!(recall, &Option<f64>); is!(alerts, &Vec<quorate_client::learn::held_out::AlertBin>); is!(calibration, &Vec<quorate_client::api::CalibrationBin>); } } }
};
const _: () = { use quorate_client::api::FinalModel as This;
    fn shape(value: &This) { match value { This { result, first_rows, last_rows, .. } => { is!(result, &quorate_crypto::merkle::Hash); is!(first_rows, &u64); is!(last_rows, &u64); } } }
    fn sign(a0: quorate_crypto::merkle::Hash, a1: [u64; 2], a2: &quorate_protocols::model::ModelState, a3: &quorate_crypto::keys::Identity) { is!(<This>::sign(a0, a1, a2, a3), Vec<u8>); }
    fn verify(a0: &[u8], a1: &quorate_protocols::job::Manifest) { is!(<This>::verify(a0, a1), Result<(This, quorate_protocols::model::ModelState), quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_client::api::Finding as This;
    fn advice(a0: &str, a1: &str, a2: &str) { is!(<This>::advice(a0, a1, a2), This); }
    fn problem(a0: &str, a1: &str, a2: &str) { is!(<This>::problem(a0, a1, a2), This); }
    fn shape(value: &This) { match value { This { weight, code, what, remedy } => { is!(weight, &quorate_client::api::Weight); is!(code, &String); is!(what, &String); is!(remedy, &String); } } }
};
const _: () = { use quorate_client::api::FrozenRound as This;
    fn shape(value: &This) { match value { This { round, attempt, purpose, members } => { is!(round, &u32); is!(attempt, &u16); is!(purpose, &quorate_protocols::workload::Purpose); is!(members, &Vec<quorate_protocols::ids::Name>); } } }
};
const _: () = { use quorate_client::api::GivenDataSet as This;
    fn shape(value: &This) { match value { This { id, version, seen_alone } => { is!(id, &String); is!(version, &u32); is!(seen_alone, &bool); } } }
};
const _: () = { use quorate_client::api::JobCompanions as This;
    fn shape(value: &This) { match value { This { waiting_changes, absent_parties, continues } => { is!(waiting_changes, &Vec<quorate_protocols::ids::Name>); is!(absent_parties, &Vec<quorate_protocols::ids::Name>); is!(continues, &Option<quorate_client::api::EarlierModel>); } } }
};
const _: () = { use quorate_client::api::JobCreated as This;
    fn shape(value: &This) { match value { This { job } => { is!(job, &quorate_protocols::json::Hex32); } } }
};
const _: () = { use quorate_client::api::JobFile as This;
    fn choose_edition(a0: Option<&str>, a1: &quorate_protocols::workload::BoostSpec) { is!(<This>::choose_edition(a0, a1), Option<u8>); }
    fn into_manifest(a0: This, a1: quorate_protocols::ids::Name, a2: quorate_crypto::keys::VerifyKey, a3: Vec<quorate_protocols::job::AuthorityKey>, a4: [u8; 16]) { is!(<This>::into_manifest(a0, a1, a2, a3, a4), Result<quorate_protocols::job::Manifest, quorate_protocols::rejection::Rejection>); }
    fn into_spec(a0: This) { is!(<This>::into_spec(a0), Result<quorate_client::JobSpec, quorate_protocols::rejection::Rejection>); }
    fn naming_positive(a0: This) { is!(<This>::naming_positive(a0), This); }
    fn of_workload(a0: &str, a1: u32, a2: quorate_protocols::workload::Workload) { is!(<This>::of_workload(a0, a1, a2), This); }
    fn read(a0: &str) { is!(<This>::read(a0), Result<This, toml::de::Error>); }
    fn settle_positive(a0: &mut This) { is!(<This>::settle_positive(a0), Result<Option<quorate_client::learn::positive::PositiveClass>, quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This { newer, spec } => { is!(newer, &quorate_client::api::NewerKeys); is!(spec, &quorate_client::JobSpec); } } }
    fn to_toml(a0: &This) { is!(<This>::to_toml(a0), Result<String, toml::ser::Error>); }
};
const _: () = { use quorate_client::api::JobOutcome as This;
    fn shape(value: &This) { match value { This::Done {} => {} This::Cancelled {} => {} This::Failed { code, detail } => { is!(code, &String); is!(detail, &String); } } }
};
const _: () = { use quorate_client::api::JobStatus as This;
    fn gathers(a0: &This) { is!(<This>::gathers(a0), bool); }
    fn new(a0: quorate_crypto::merkle::Hash, a1: &quorate_protocols::job::Manifest, a2: &quorate_protocols::round::aggregator::RoundStatus) { is!(<This>::new(a0, a1, a2), This); }
    fn phase_text(a0: &This) { is!(<This>::phase_text(a0), String); }
    fn registers(a0: &This) { is!(<This>::registers(a0), bool); }
    fn shape(value: &This) { match value { This { job, title, workload, scheme, phase, round, attempt, opened, rounds, floor, joined, submitted, left, threshold, outcome, needed, ready, missing, unanswered, created_ms, ended_ms, held_out } => { is!(job, &quorate_protocols::json::Hex32); is!(title, &String); is!(workload, &quorate_protocols::workload::WorkloadKind); is!(scheme, &String); is!(phase, &String); is!(round, &u32); is!(attempt, &u16); is!(opened, &u32); is!(rounds, &u32); is!(floor, &u32); is!(joined, &Vec<quorate_protocols::ids::Name>); is!(submitted, &Vec<quorate_protocols::ids::Name>); is!(left, &Vec<quorate_client::api::LeftParty>); is!(threshold, &Option<quorate_client::api::ThresholdStatus>); is!(outcome, &Option<quorate_client::api::JobOutcome>); is!(needed, &u32); is!(ready, &Vec<quorate_protocols::ids::Name>); is!(missing, &Vec<quorate_protocols::ids::Name>); is!(unanswered, &Vec<quorate_protocols::ids::Name>); is!(created_ms, &Option<u64>); is!(ended_ms, &Option<u64>); is!(held_out, &Vec<quorate_client::api::Evaluation>); } } }
    fn vertical(a0: quorate_crypto::merkle::Hash, a1: &quorate_protocols::job::Manifest, a2: &quorate_protocols::fedv::aggregator::VerticalStatus, a3: Option<&quorate_protocols::job::Outcome>) { is!(<This>::vertical(a0, a1, a2, a3), This); }
    fn waits_for(a0: &This) { is!(<This>::waits_for(a0), Option<String>); }
};
const _: () = { use quorate_client::api::JobsQuery as This;
    fn shape(value: &This) { match value { This { running } => { is!(running, &bool); } } }
};
const _: () = { use quorate_client::api::KeyCatalog as This;
    fn keys(a0: &This, a1: &str) { is!(<This>::keys(a0, a1), Vec<quorate_models::job::JobFileKey>); }
};
const _: () = { use quorate_client::api::LeftParty as This;
    fn new(a0: quorate_protocols::ids::Name, a1: quorate_protocols::rejection::Code) { is!(<This>::new(a0, a1), This); }
    fn shape(value: &This) { match value { This { party, code, why } => { is!(party, &quorate_protocols::ids::Name); is!(code, &String); is!(why, &String); } } }
};
const _: () = { use quorate_client::api::ListedAuthority as This;
    fn shape(value: &This) { match value { This { url, name, epoch, verify, exchange } => { is!(url, &String); is!(name, &quorate_protocols::ids::Name); is!(epoch, &u32); is!(verify, &quorate_protocols::json::Hex32); is!(exchange, &quorate_protocols::json::Hex32); } } }
};
const _: () = { use quorate_client::api::ListedParty as This;
    fn shape(value: &This) { match value { This { party, organisation, epoch, verify, enrolled_ms, removed } => { is!(party, &quorate_protocols::ids::Name); is!(organisation, &quorate_protocols::ids::Name); is!(epoch, &u32); is!(verify, &quorate_protocols::json::Hex32); is!(enrolled_ms, &Option<u64>); is!(removed, &bool); } } }
};
const _: () = { use quorate_client::api::ListedToken as This;
    fn shape(value: &This) { match value { This { name, role, expires_s } => { is!(name, &quorate_protocols::ids::Name); is!(role, &quorate_client::api::TokenRole); is!(expires_s, &u64); } } }
};
const _: () = { use quorate_client::api::MAX_FINAL_MODEL_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::api::MAX_OFFERS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::api::MAX_VIEW_RESULTS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::api::MAX_WAIT_MS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_client::api::NewBackup as This;
    fn shape(value: &This) { match value { This { recipients } => { is!(recipients, &Vec<String>); } } }
};
const _: () = { use quorate_client::api::NewInvitation as This;
    fn shape(value: &This) { match value { This { role, name, organisation, days, replace } => { is!(role, &quorate_client::invitations::Invited); is!(name, &Option<quorate_protocols::ids::Name>); is!(organisation, &Option<quorate_protocols::ids::Name>); is!(days, &u32); is!(replace, &bool); } } }
};
const _: () = { use quorate_client::api::NewLine as This;
    fn shape(value: &This) { match value { This { name, line } => { is!(name, &Option<quorate_protocols::ids::Name>); is!(line, &String); } } }
};
const _: () = { use quorate_client::api::NewToken as This;
    fn shape(value: &This) { match value { This { name, role, days } => { is!(name, &quorate_protocols::ids::Name); is!(role, &quorate_client::api::TokenRole); is!(days, &u32); } } }
};
const _: () = { use quorate_client::api::NewerKeys as This;
    fn shape(value: &This) { match value { This { format, sealed, positive, match_names, prove_bound, scaling, monotone, validation_date, vertical_edition, workload, .. } => { is!(format, &Option<u32>); is!(sealed, &Option<bool>); is!(positive, &Option<String>); is!(match_names, &Option<bool>); is!(prove_bound, &Option<bool>); is!(scaling, &Option<std::collections::BTreeMap<String, quorate_protocols::workload::ColumnScaling>>); is!(monotone, &Option<std::collections::BTreeMap<String, i8>>); is!(validation_date, &Option<String>); is!(vertical_edition, &Option<u8>); is!(workload, &Option<quorate_protocols::workload::Workload>); } } }
};
const _: () = { use quorate_client::api::Offer as This;
    fn shape(value: &This) { match value { This { party, jobs } => { is!(party, &quorate_protocols::ids::Name); is!(jobs, &Vec<quorate_protocols::json::Hex32>); } } }
};
const _: () = { use quorate_client::api::Offered as This;
    fn shape(value: &This) { match value { This { job } => { is!(job, &Option<quorate_protocols::json::Hex32>); } } }
};
const _: () = { use quorate_client::api::PackagesRequest as This;
    fn shape(value: &This) { match value { This { jobs, .. } => { is!(jobs, &Vec<quorate_protocols::json::Hex32>); } } }
};
const _: () = { use quorate_client::api::PartyView as This;
    fn encode_around_key(a0: &This) { is!(<This>::encode_around_key(a0), [Vec<u8>; 2]); }
    fn shape(value: &This) { match value { This { now_ms, open, results, key, share, outcome } => { is!(now_ms, &u64); is!(open, &Option<quorate_protocols::wire::Signed<quorate_protocols::round::messages::RoundOpen>>); is!(results, &Vec<quorate_protocols::wire::Signed<quorate_protocols::round::messages::ResultRecord>>); is!(key, &Option<quorate_protocols::round::messages::KeyTranscript>); is!(share, &Option<quorate_protocols::round::messages::ShareAsk>); is!(outcome, &Option<quorate_protocols::job::Outcome>); } } }
};
const _: () = { use quorate_client::api::PhaseMillis as This;
    fn shape(value: &This) { match value { This { collect, freeze, promise, key, open } => { is!(collect, &u64); is!(freeze, &u64); is!(promise, &u64); is!(key, &u64); is!(open, &u64); } } }
};
const _: () = { use quorate_client::api::PrivacyTable as This;
    fn shape(value: &This) { match value { This { unit, mechanism, noise_multiplier, epsilon, delta, clip, data_set } => { is!(unit, &quorate_protocols::policy::Unit); is!(mechanism, &quorate_protocols::policy::Mechanism); is!(noise_multiplier, &Option<f64>); is!(epsilon, &f64); is!(delta, &f64); is!(clip, &Option<f64>); is!(data_set, &quorate_protocols::ids::Name); } } }
};
const _: () = { use quorate_client::api::ProblemBody as This;
    fn shape(value: &This) { match value { This { code, detail, concerns } => { is!(code, &String); is!(detail, &String); is!(concerns, &Vec<quorate_protocols::ids::Name>); } } }
};
const _: () = { use quorate_client::api::RENAMED_KEYS as This;
    fn constant() { is!(&This, &&[(&str, &str)]); }
};
const _: () = { use quorate_client::api::RoundReport as This;
    fn shape(value: &This) { match value { This { round, attempt, members, bytes_up, bytes_down, ms } => { is!(round, &u32); is!(attempt, &u16); is!(members, &Vec<quorate_protocols::ids::Name>); is!(bytes_up, &u64); is!(bytes_down, &u64); is!(ms, &quorate_client::api::PhaseMillis); } } }
};
const _: () = { use quorate_client::api::ServiceAnswer as This;
    fn current<T>(a0: T) { is!(<This<T>>::current(a0), This<T>); }
    fn shape<T>(value: &This<T>) { match value { This { info, accepts } => { is!(info, &T); is!(accepts, &quorate_client::api::AcceptedSubmissions); } } }
};
const _: () = { use quorate_client::api::ThresholdStatus as This;
    fn shape(value: &This) { match value { This { holders, needed, key, key_calls, key_waits_for, asked, held, passed_over } => { is!(holders, &u32); is!(needed, &u32); is!(key, &Option<quorate_protocols::json::Hex32>); is!(key_calls, &u16); is!(key_waits_for, &Vec<quorate_protocols::ids::Name>); is!(asked, &Vec<quorate_protocols::ids::Name>); is!(held, &Vec<quorate_protocols::ids::Name>); is!(passed_over, &Vec<quorate_protocols::ids::Name>); } } }
};
const _: () = { use quorate_client::api::ThresholdTable as This;
    fn shape(value: &This) { match value { This { holders, threshold } => { is!(holders, &Option<u32>); is!(threshold, &Option<u32>); } } }
};
const _: () = { use quorate_client::api::TokenDetails as This;
    fn shape(value: &This) { match value { This { token, created_s, created_by, suspended, .. } => { is!(token, &quorate_client::api::ListedToken); is!(created_s, &Option<u64>); is!(created_by, &Vec<String>); is!(suspended, &bool); } } }
    fn stems_from(a0: &This, a1: &str) { is!(<This>::stems_from(a0, a1), bool); }
};
const _: () = { use quorate_client::api::TokenRequest as This;
    fn shape(value: &This) { match value { This { name, role, days, earlier_jobs, .. } => { is!(name, &quorate_protocols::ids::Name); is!(role, &quorate_client::api::TokenRole); is!(days, &u32); is!(earlier_jobs, &bool); } } }
};
const _: () = { use quorate_client::api::TokenRole as This;
    fn shape(value: &This) { match value { This::Operator {} => {} This::Creator {} => {} This::Observer {} => {} This::Metrics {} => {} } }
};
const _: () = { use quorate_client::api::VerticalQuery as This;
    fn shape(value: &This) { match value { This { party, seen, wait_ms } => { is!(party, &quorate_protocols::ids::Name); is!(seen, &Option<quorate_protocols::json::Hex32>); is!(wait_ms, &u64); } } }
};
const _: () = { use quorate_client::api::VerticalView as This;
    fn shape(value: &This) { match value { This { now_ms, view, outcome } => { is!(now_ms, &u64); is!(view, &quorate_protocols::fedv::messages::VerticalPartyView); is!(outcome, &Option<quorate_protocols::job::Outcome>); } } }
};
const _: () = { use quorate_client::api::ViewQuery as This;
    fn shape(value: &This) { match value { This { results, open, key, holder, wait_ms } => { is!(results, &usize); is!(open, &Option<quorate_protocols::json::Hex32>); is!(key, &Option<quorate_protocols::json::Hex32>); is!(holder, &Option<quorate_protocols::ids::Name>); is!(wait_ms, &u64); } } }
};
const _: () = { use quorate_client::api::Weight as This;
    fn shape(value: &This) { match value { This::Advice {} => {} This::Problem {} => {} } }
};
const _: () = { use quorate_client::api::WithSum as This;
    fn shape(value: &This) { match value { This { sum } => { is!(sum, &bool); } } }
};
const _: () = { use quorate_client::api::encoded_key_mark as This;
    fn encoded_key_mark(a0: &[u8]) { is!(This(a0), quorate_protocols::json::Hex32); }
};
const _: () = { use quorate_client::api::job_examples as This;
    fn job_examples() { let _: &dyn Iterator<Item = (&'static str, &'static str)> = &This(); }
};
const _: () = { use quorate_client::api::key_mark as This;
    fn key_mark(a0: &quorate_protocols::round::messages::KeyTranscript) { is!(This(a0), quorate_protocols::json::Hex32); }
};
const _: () = { use quorate_client::backoff::Backoff as This;
    fn new() { is!(<This>::new(), This); }
    fn reset(a0: &mut This) { is!(<This>::reset(a0), ()); }
    fn up_to(a0: std::time::Duration) { is!(<This>::up_to(a0), This); }
    fn wait(a0: &mut This) { is!(output(<This>::wait(a0)), ()); }
};
const _: () = { use quorate_client::blob::BRIEF_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::blob::Blob as This;
    fn append_record(a0: &This, a1: Vec<u8>) { is!(<This>::append_record(a0, a1), Vec<u8>); }
    fn chunk_len(a0: &This, a1: u64) { is!(<This>::chunk_len(a0, a1), Result<usize, quorate_client::blob::BlobError>); }
    fn from_record(a0: &[u8]) { is!(<This>::from_record(a0), Result<This, quorate_client::blob::BlobError>); }
    fn info(a0: &This) { is!(<This>::info(a0), quorate_client::blob::BlobInfo); }
    fn leaf(a0: &This, a1: u64) { is!(<This>::leaf(a0, a1), Result<quorate_crypto::merkle::Hash, quorate_client::blob::BlobError>); }
    fn leaf_bytes(a0: &This) { is!(<This>::leaf_bytes(a0), Vec<u8>); }
    fn leaves(a0: &This) { is!(<This>::leaves(a0), &[quorate_crypto::merkle::Hash]); }
    fn of_whole(a0: &[u8]) { is!(<This>::of_whole(a0), Result<This, quorate_client::blob::BlobError>); }
    fn parse(a0: quorate_client::blob::BlobInfo, a1: u64, a2: &[u8]) { is!(<This>::parse(a0, a1, a2), Result<This, quorate_client::blob::BlobError>); }
    fn parse_shared(a0: quorate_client::blob::BlobInfo) { is!(<This>::parse_shared(a0, any::<_>()), Result<This, quorate_client::blob::BlobError>); }
    fn parse_whole(a0: quorate_client::blob::BlobInfo, a1: &[u8]) { is!(<This>::parse_whole(a0, a1), Result<This, quorate_client::blob::BlobError>); }
    fn to_record(a0: &This) { is!(<This>::to_record(a0), Vec<u8>); }
    fn whole(a0: &This) { is!(<This>::whole(a0), Option<&_>); }
};
const _: () = { use quorate_client::blob::BlobError as This;
    fn code(a0: &This) { is!(<This>::code(a0), &'static str); }
    fn is_peer_fault(a0: &This) { is!(<This>::is_peer_fault(a0), bool); }
    fn refusal_code(a0: &This) { is!(<This>::refusal_code(a0), Option<String>); }
    fn shape(value: &This) { match value { This::WrongLength { declared, expected } => { is!(declared, &u64); is!(expected, &u64); } This::LeafCount {} => {} This::WrongRoot {} => {} This::OutOfRange {} => {} This::ChunkLength { index, found, expected } => { is!(index, &u64); is!(found, &u64); is!(expected, &u64); } This::WrongChunk { index } => { is!(index, &u64); } This::BadOpening {} => {} This::Refused { status, body } => { is!(status, &u16); is!(body, &Vec<u8>); } This::Transport { 0: f0 } => { is!(f0, &String); } This::BadAnswer {} => {} This::Store { 0: f0 } => { is!(f0, &quorate_client::store::StoreError); } _other => {} } }
};
const _: () = { use quorate_client::blob::BlobInfo as This;
    fn is_short(a0: &This) { is!(<This>::is_short(a0), bool); }
    fn shape(value: &This) { match value { This { len, root } => { is!(len, &u64); is!(root, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_client::blob::BlobReader as This;
    fn bulk(a0: &This) { is!(<This>::bulk(a0), &quorate_client::blob::Blob); }
    fn chunk(a0: &This, a1: u64) { is!(output(<This>::chunk(a0, a1)), Result<_, quorate_client::blob::BlobError>); }
    fn in_memory(a0: &quorate_client::store::Blobs, a1: &str) { is!(output(<This>::in_memory(a0, a1, any::<_>())), Result<This, quorate_client::blob::BlobError>); }
    fn new(a0: &quorate_client::store::Blobs, a1: &str, a2: impl Into<std::sync::Arc<quorate_client::blob::Blob>>) { is!(<This>::new(a0, a1, a2), This); }
    fn read(a0: &This, a1: std::ops::Range<u64>) { is!(output(<This>::read(a0, a1)), Result<_, quorate_client::blob::BlobError>); }
    fn read_range(a0: &This, a1: std::ops::Range<u64>) { is!(output(<This>::read_range(a0, a1)), Result<Vec<u8>, quorate_client::blob::BlobError>); }
};
const _: () = { use quorate_client::blob::BlobStream as This;
    fn into_memory(a0: This, a1: quorate_client::blob::BlobInfo, a2: (&quorate_client::store::Blobs, &str)) { is!(output(<This>::into_memory(a0, a1, a2)), Result<quorate_client::blob::BlobReader, quorate_client::blob::BlobError>); }
    fn into_stored(a0: This, a1: quorate_client::blob::BlobInfo, a2: (&quorate_client::store::Blobs, &str)) { is!(output(<This>::into_stored(a0, a1, a2)), Result<quorate_client::blob::BlobReader, quorate_client::blob::BlobError>); }
    fn into_transient(a0: This, a1: quorate_client::blob::BlobInfo, a2: (&quorate_client::store::Blobs, &str)) { is!(output(<This>::into_transient(a0, a1, a2)), Result<quorate_client::blob::BlobReader, quorate_client::blob::BlobError>); }
    // Not checked: fn new<E: std::fmt::Display + 'static>(a0: impl _ + Send + 'static)
    fn of_bytes() { is!(<This>::of_bytes(any::<_>()), This); }
    fn of_response(a0: reqwest::Response) { is!(<This>::of_response(a0), This); }
    fn read(a0: &mut This, a1: usize) { is!(output(<This>::read(a0, a1)), Result<_, quorate_client::blob::BlobError>); }
    fn read_header(a0: &mut This, a1: usize) { is!(output(<This>::read_header(a0, a1)), Result<_, quorate_client::blob::BlobError>); }
    fn read_leaves(a0: &mut This, a1: quorate_client::blob::BlobInfo) { is!(output(<This>::read_leaves(a0, a1)), Result<quorate_client::blob::Blob, quorate_client::blob::BlobError>); }
    fn read_message_len(a0: &reqwest::Response) { is!(<This>::read_message_len(a0), Option<usize>); }
    fn store(a0: This, a1: &quorate_client::blob::PartialUpload) { is!(output(<This>::store(a0, a1)), Result<(), quorate_client::blob::BlobError>); }
};
const _: () = { use quorate_client::blob::BlobWriter as This;
    fn finish(a0: This) { is!(output(<This>::finish(a0)), Result<quorate_client::blob::Blob, quorate_client::blob::BlobError>); }
    fn for_record(a0: &quorate_client::store::Blobs, a1: &str) { is!(<This>::for_record(a0, a1), This); }
    fn into_reader(a0: This) { is!(output(<This>::into_reader(a0)), Result<quorate_client::blob::BlobReader, quorate_client::blob::BlobError>); }
    fn new(a0: &quorate_client::store::Blobs, a1: &str) { is!(<This>::new(a0, a1), This); }
    // Not checked: fn push(a0: &mut This, a1: impl Into<_>)
    fn transient(a0: &quorate_client::store::Blobs, a1: &str) { is!(<This>::transient(a0, a1), This); }
    fn write(a0: &mut This, a1: &[u8]) { is!(output(<This>::write(a0, a1)), Result<(), quorate_client::blob::BlobError>); }
};
const _: () = { use quorate_client::blob::DAMAGED_ATTEMPTS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_client::blob::MAX_ANSWER_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::blob::MESSAGE_BYTES_HEADER as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_client::blob::MissingChunks as This;
    fn MAX_RANGES() { is!(&<This>::MAX_RANGES, &usize); }
    fn of(a0: &quorate_client::blob::PartialUpload) { is!(<This>::of(a0), This); }
    fn shape(value: &This) { match value { This { missing } => { is!(missing, &Vec<(u64, u64)>); } } }
};
const _: () = { use quorate_client::blob::PartialUpload as This;
    fn bulk(a0: &This) { is!(<This>::bulk(a0), &quorate_client::blob::Blob); }
    fn complete(a0: &This) { is!(<This>::complete(a0), Option<quorate_client::blob::BlobReader>); }
    fn has(a0: &This, a1: u64) { is!(<This>::has(a0, a1), bool); }
    fn missing(a0: &This, a1: usize) { is!(<This>::missing(a0, a1), Vec<(u64, u64)>); }
    fn open(a0: &quorate_client::store::Blobs, a1: &str, a2: impl Into<std::sync::Arc<quorate_client::blob::Blob>>) { is!(output(<This>::open(a0, a1, a2)), Result<This, quorate_client::blob::BlobError>); }
    fn put(a0: &This, a1: u64) { is!(output(<This>::put(a0, a1, any::<_>())), Result<(), quorate_client::blob::BlobError>); }
    fn unseen(a0: &quorate_client::store::Blobs, a1: &str, a2: impl Into<std::sync::Arc<quorate_client::blob::Blob>>) { is!(<This>::unseen(a0, a1, a2), This); }
};
const _: () = { use quorate_client::blob::StreamedBody as This;
    fn after(a0: Vec<u8>, a1: &quorate_client::blob::BlobReader) { is!(<This>::after(a0, a1), This); }
    fn shape(value: &This) { match value { This { len, parts } => { is!(len, &u64); is!(parts, &_); } } }
};
const _: () = { use quorate_client::blob::Transfer as This;
    fn shape(value: &This) { match value { This { concurrency, attempts, first_delay, max_delay, timeout } => { is!(concurrency, &usize); is!(attempts, &u32); is!(first_delay, &std::time::Duration); is!(max_delay, &std::time::Duration); is!(timeout, &std::time::Duration); } } }
};
const _: () = { use quorate_client::blob::UploadStart as This;
    fn decode(a0: &[u8]) { is!(<This>::decode(a0), Result<This, quorate_client::blob::BlobError>); }
    fn encode(a0: &This) { is!(<This>::encode(a0), Result<Vec<u8>, quorate_client::blob::BlobError>); }
    fn shape(value: &This) { match value { This { header, leaves } => { is!(header, &Vec<u8>); is!(leaves, &Vec<u8>); } } }
};
const _: () = { use quorate_client::blob::WHOLE_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::blob::WipedBytes as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &Vec<u8>); } } }
};
const _: () = { use quorate_client::blob::WithChunks as This;
    fn shape(value: &This) { match value { This { chunks } => { is!(chunks, &bool); } } }
};
const _: () = { use quorate_client::blob::download as This;
    fn download(a0: &impl quorate_client::connections::Requests, a1: &str, a2: &quorate_client::blob::BlobInfo, a3: &quorate_client::store::Blobs, a4: &str, a5: &quorate_client::blob::Transfer) { is!(output(This(a0, a1, a2, a3, a4, a5)), Result<quorate_client::blob::BlobReader, quorate_client::blob::BlobError>); }
};
const _: () = { use quorate_client::blob::upload as This;
    fn upload(a0: &impl quorate_client::connections::Requests, a1: &str, a2: &[u8], a3: &quorate_client::blob::BlobReader, a4: &quorate_client::blob::Transfer) { is!(output(This(a0, a1, a2, a3, a4)), Result<_, quorate_client::blob::BlobError>); }
};
const _: () = { use quorate_client::caller::CallerError as This;
    fn shape(value: &This) { match value { This::Malformed {} => {} This::Expired {} => {} This::Foreign {} => {} This::BadSignature {} => {} } }
};
const _: () = { use quorate_client::caller::LIFE_S as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_client::caller::Subject as This;
    fn shape(value: &This) { match value { This::Party { 0: f0 } => { is!(f0, &quorate_protocols::ids::Name); } This::Authority { 0: f0 } => { is!(f0, &quorate_protocols::ids::Name); } This::Aggregator {} => {} } }
};
const _: () = { use quorate_client::caller::check as This;
    fn check(a0: &str, a1: &quorate_crypto::keys::VerifyKey, a2: &[quorate_crypto::keys::VerifyKey]) { is!(This(a0, a1, a2), Result<(), quorate_client::caller::CallerError>); }
};
const _: () = { use quorate_client::caller::claimed as This;
    fn claimed(a0: &str) { is!(This(a0), Result<quorate_client::caller::Subject, quorate_client::caller::CallerError>); }
};
const _: () = { use quorate_client::caller::sign as This;
    fn sign(a0: &quorate_client::caller::Subject, a1: &quorate_crypto::keys::Identity, a2: &quorate_crypto::keys::VerifyKey, a3: u64) { is!(This(a0, a1, a2, a3), String); }
};
const _: () = { use quorate_client::clock::noise_rng as This;
    fn noise_rng(a0: Option<&[u8; 32]>, a1: &quorate_crypto::merkle::Hash, a2: u32, a3: &quorate_protocols::ids::Name) { is!(This(a0, a1, a2, a3), rand_chacha::ChaCha20Rng); }
};
const _: () = { use quorate_client::clock::noise_seed as This;
    fn noise_seed(a0: &[u8; 32], a1: &quorate_crypto::merkle::Hash) { is!(This(a0, a1), Vec<u8>); }
};
const _: () = { use quorate_client::clock::now_ms as This;
    fn now_ms() { is!(This(), u64); }
};
const _: () = { use quorate_client::clock::os_rng as This;
    fn os_rng() { is!(This(), rand_core::UnwrapErr<_>); }
};
const _: () = { use quorate_client::connections::Connections as This;
    fn ahead_ms(a0: &This, a1: &str) { is!(<This>::ahead_ms(a0, a1), i64); }
    fn bear(a0: &This, a1: &str, a2: &str) { is!(<This>::bear(a0, a1, a2), ()); }
    fn follow(a0: &This, a1: &quorate_client::invitations::InvitationLine) { is!(<This>::follow(a0, a1), Result<(), quorate_client::transport::CallError>); }
    fn identify(a0: &This, a1: quorate_client::caller::Subject, a2: &std::sync::Arc<quorate_crypto::keys::Identity>) { is!(<This>::identify(a0, a1, a2), ()); }
    fn meet(a0: &This, a1: &str, a2: quorate_crypto::keys::VerifyKey, a3: Option<u64>) { is!(<This>::meet(a0, a1, a2, a3), ()); }
    fn new() { is!(<This>::new(), Result<This, quorate_client::transport::CallError>); }
    fn plain(a0: &This) { is!(<This>::plain(a0), &reqwest::Client); }
    fn trust(a0: &This, a1: &quorate_client::invitations::KnownService) { is!(<This>::trust(a0, a1), Result<(), quorate_client::transport::CallError>); }
};
const _: () = { use quorate_client::connections::Requests as This;
    fn heard<Implementor: This>(a0: &Implementor, a1: &str, a2: &reqwest::header::HeaderMap) { is!(<Implementor as This>::heard(a0, a1, a2), ()); }
    fn note_begun<Implementor: This>(a0: &Implementor, a1: &str) { is!(<Implementor as This>::note_begun(a0, a1), ()); }
    fn note_too_long<Implementor: This>(a0: &Implementor, a1: &str, a2: u64) { is!(<Implementor as This>::note_too_long(a0, a1, a2), ()); }
    fn request<Implementor: This>(a0: &Implementor, a1: reqwest::Method, a2: &str) { is!(<Implementor as This>::request(a0, a1, a2), reqwest::RequestBuilder); }
    fn takes_whole<Implementor: This>(a0: &Implementor, a1: &str, a2: u64) { is!(<Implementor as This>::takes_whole(a0, a1, a2), bool); }
};
const _: () = { use quorate_client::engine::Advanced as This;
    fn shape(value: &This) { match value { This { state, hash, rows, loss, evaluation } => { is!(state, &std::sync::Arc<quorate_protocols::model::ModelState>); is!(hash, &quorate_crypto::merkle::Hash); is!(rows, &u64); is!(loss, &Option<f64>); is!(evaluation, &Option<quorate_client::api::Evaluation>); } } }
};
const _: () = { use quorate_client::engine::EngineError as This;
    fn into_refusal(a0: This) { is!(<This>::into_refusal(a0), Result<quorate_protocols::rejection::Rejection, This>); }
    fn shape(value: &This) { match value { This::Scheme { 0: f0 } => { is!(f0, &quorate_crypto::sum::SchemeError); } This::Message { index, error } => { is!(index, &usize); is!(error, &quorate_crypto::sum::SchemeError); } This::Bulk { 0: f0 } => { is!(f0, &quorate_client::blob::BlobError); } This::Refused { 0: f0 } => { is!(f0, &quorate_protocols::rejection::Rejection); } This::Interrupted {} => {} _other => {} } }
};
const _: () = { use quorate_client::engine::StoredIdentity as This;
    fn erase(a0: quorate_client::store::Batch, a1: &str) { is!(<This>::erase(a0, a1), quorate_client::store::Batch); }
    fn generate(a0: u32) { is!(<This>::generate(a0), This); }
    fn load(a0: &quorate_client::store::Store, a1: &str) { is!(output(<This>::load(a0, a1)), Result<Option<This>, quorate_client::store::StoreError>); }
    fn put(a0: &This, a1: quorate_client::store::Batch, a2: &str) { is!(<This>::put(a0, a1, a2), quorate_client::store::Batch); }
    fn shape(value: &This) { match value { This { identity, epoch } => { is!(identity, &std::sync::Arc<quorate_crypto::keys::Identity>); is!(epoch, &u32); } } }
};
const _: () = { use quorate_client::engine::advance as This;
    fn advance(a0: &std::sync::Arc<quorate_protocols::job::Manifest>, a1: &std::sync::Arc<quorate_protocols::model::ModelState>, a2: u32, a3: usize, a4: &quorate_client::blob::BlobReader) { is!(output(This(a0, a1, a2, a3, a4)), Result<quorate_client::engine::Advanced, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::bulk_info as This;
    fn bulk_info(a0: &quorate_protocols::round::messages::BlobRef) { is!(This(a0), quorate_client::blob::BlobInfo); }
};
const _: () = { use quorate_client::engine::bulk_ref as This;
    fn bulk_ref(a0: &quorate_client::blob::Blob) { is!(This(a0), quorate_protocols::round::messages::BlobRef); }
};
const _: () = { use quorate_client::engine::encrypt_to_bulk as This;
    fn encrypt_to_bulk(a0: &'static dyn quorate_crypto::sum::SumScheme, a1: quorate_crypto::sum::SumContext, a2: Vec<quorate_crypto::keys::SharedKey>, a3: quorate_crypto::sum::Nonce, a4: &quorate_client::blob::BlobReader, a5: (&quorate_client::store::Blobs, &str)) { is!(output(This(a0, a1, a2, a3, a4, a5)), Result<quorate_client::blob::Blob, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::key_post as This;
    fn key_post(a0: &std::sync::Arc<quorate_protocols::job::Manifest>, a1: quorate_protocols::round::keying::PostWork, a2: &std::sync::Arc<quorate_crypto::keys::Identity>, a3: quorate_crypto::threshold::KeySecret) { is!(output(This(a0, a1, a2, a3)), Result<(Vec<u8>, quorate_crypto::threshold::KeySecret), quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::key_share as This;
    fn key_share(a0: &std::sync::Arc<quorate_protocols::job::Manifest>, a1: &quorate_protocols::round::keying::JobKey, a2: u32, a3: &std::sync::Arc<quorate_crypto::keys::Identity>, a4: quorate_crypto::threshold::KeySecret) { is!(output(This(a0, a1, a2, a3, a4)), Result<quorate_crypto::threshold::KeySecret, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::key_to_bulk as This;
    fn key_to_bulk(a0: &'static dyn quorate_crypto::sum::SumScheme, a1: quorate_crypto::sum::SumContext, a2: Vec<(quorate_crypto::keys::SharedKey, quorate_crypto::sum::Nonce)>, a3: (&quorate_client::store::Blobs, &str)) { is!(output(This(a0, a1, a2, a3)), Result<quorate_client::blob::Blob, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::load_or_create_identity as This;
    fn load_or_create_identity(a0: &quorate_client::store::Store, a1: &str) { is!(output(This(a0, a1)), Result<quorate_client::engine::StoredIdentity, quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::engine::log_line as This;
    fn log_line(a0: &str, a1: &str, a2: &quorate_protocols::machine::AuditEvent) { is!(This(a0, a1, a2), quorate_client::store::AuditRecord); }
};
const _: () = { use quorate_client::engine::open_to_bulk as This;
    fn open_to_bulk(a0: &'static dyn quorate_crypto::sum::SumScheme, a1: quorate_crypto::sum::SumContext, a2: &[quorate_client::blob::BlobReader], a3: &[quorate_client::blob::BlobReader], a4: &[quorate_client::blob::BlobReader], a5: (&quorate_client::store::Blobs, &str)) { is!(output(This(a0, a1, a2, a3, a4, a5)), Result<quorate_client::blob::Blob, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::partial_to_bulk as This;
    fn partial_to_bulk(a0: &'static dyn quorate_crypto::sum::SumScheme, a1: quorate_crypto::sum::SumContext, a2: usize, a3: (&quorate_crypto::keys::Identity, &quorate_crypto::threshold::KeySecret), a4: &[quorate_protocols::round::authority::KeyMember], a5: &[quorate_client::blob::BlobReader], a6: (&quorate_client::store::Blobs, &str)) { is!(output(This(a0, a1, a2, a3, a4, a5, a6)), Result<quorate_client::blob::Blob, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::read_sum as This;
    fn read_sum(a0: &std::sync::Arc<quorate_protocols::job::Manifest>, a1: u32, a2: usize, a3: &quorate_client::blob::BlobReader) { is!(output(This(a0, a1, a2, a3)), Result<quorate_protocols::payload::OpenedSum, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::reply_fault as This;
    fn reply_fault(a0: quorate_client::engine::EngineError, a1: &[quorate_protocols::round::authority::KeyMember]) { is!(This(a0, a1), Result<quorate_protocols::rejection::Rejection, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::reply_to_bulk as This;
    fn reply_to_bulk(a0: &'static dyn quorate_crypto::sum::SumScheme, a1: quorate_crypto::sum::SumContext, a2: &quorate_crypto::keys::Identity, a3: quorate_crypto::threshold::ReplyBinding, a4: &quorate_client::blob::BlobReader, a5: (&quorate_client::store::Blobs, &str)) { is!(output(This(a0, a1, a2, a3, a4, a5)), Result<quorate_client::blob::Blob, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::secret_to_bulk as This;
    fn secret_to_bulk(a0: &zeroize::Zeroizing<Vec<u8>>, a1: (&quorate_client::store::Blobs, &str)) { is!(output(This(a0, a1)), Result<quorate_client::blob::Blob, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::state_from_bulk as This;
    fn state_from_bulk(a0: &quorate_client::blob::BlobReader) { is!(output(This(a0)), Result<quorate_protocols::model::ModelState, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::state_to_bulk as This;
    fn state_to_bulk(a0: &quorate_protocols::model::ModelState, a1: (&quorate_client::store::Blobs, &str)) { is!(output(This(a0, a1)), Result<quorate_client::blob::Blob, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::engine::sum_context as This;
    fn sum_context(a0: &quorate_protocols::job::Manifest, a1: Option<&quorate_protocols::round::keying::JobKey>, a2: u32, a3: quorate_crypto::sum::Label) { is!(This(a0, a1, a2, a3), Result<quorate_crypto::sum::SumContext, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_client::engine::verify_reply as This;
    fn verify_reply(a0: &quorate_protocols::job::Manifest, a1: &quorate_protocols::round::keying::JobKey, a2: u32, a3: &quorate_protocols::round::messages::SubmitHeader, a4: &quorate_client::blob::BlobReader) { is!(output(This(a0, a1, a2, a3, a4)), Result<(), quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::host::AppliedStep as This;
    fn shape<S, W>(value: &This<S, W>) { match value { This { outputs, is_deferred } => { is!(outputs, &Vec<quorate_protocols::machine::Output<S, W>>); is!(is_deferred, &bool); } } }
};
const _: () = { use quorate_client::host::Host as This;
    fn advance<M: quorate_protocols::stored::Stored, S: Sync, W: Sync, E: From<quorate_client::accountant::BudgetError>>(a0: &mut Option<This<M>>, a1: quorate_client::machine::Recorder<'_>, a2: &'static str, a3: impl FnOnce(Option<M>) -> Result<quorate_client::host::HostStep<M, S, W>, E>) { is!(output(<This<M>>::advance::<S, W, E>(a0, a1, a2, a3)), Result<quorate_client::host::AppliedStep<S, W>, E>); }
    fn apply<M: quorate_protocols::stored::Stored, S: Sync, W: Sync>(a0: &mut This<M>, a1: quorate_client::machine::Recorder<'_>, a2: quorate_client::host::HostStep<M, S, W>) { is!(output(<This<M>>::apply::<S, W>(a0, a1, a2)), Result<quorate_client::host::AppliedStep<S, W>, quorate_client::accountant::BudgetError>); }
    fn commit<M: quorate_protocols::stored::Stored, S: Sync, W: Sync>(a0: &mut This<M>, a1: quorate_client::machine::Recorder<'_>, a2: M, a3: &[quorate_protocols::machine::Output<S, W>], a4: quorate_client::store::Batch) { is!(output(<This<M>>::commit::<S, W>(a0, a1, a2, a3, a4)), Result<(), quorate_client::accountant::BudgetError>); }
    fn commit_soon<M: quorate_protocols::stored::Stored, S, W>(a0: &mut This<M>, a1: quorate_client::machine::Recorder<'_>, a2: M, a3: &[quorate_protocols::machine::Output<S, W>], a4: quorate_client::store::Batch) { is!(<This<M>>::commit_soon::<S, W>(a0, a1, a2, a3, a4), Result<(), quorate_client::store::StoreError>); }
    fn create<M: quorate_protocols::stored::Stored, S: Sync, W: Sync>(a0: quorate_client::machine::Recorder<'_>, a1: &'static str, a2: M, a3: &[quorate_protocols::machine::Output<S, W>], a4: quorate_client::store::Batch) { is!(output(<This<M>>::create::<S, W>(a0, a1, a2, a3, a4)), Result<This<M>, quorate_client::accountant::BudgetError>); }
    fn flush<M: quorate_protocols::stored::Stored>(a0: &mut This<M>, a1: quorate_client::machine::Recorder<'_>, a2: quorate_client::store::Batch) { is!(output(<This<M>>::flush(a0, a1, a2)), Result<(), quorate_client::accountant::BudgetError>); }
    fn handled<M: Clone + Send + 'static, S: Send + 'static, W: Send + 'static>(a0: &This<M>, a1: &std::sync::Arc<quorate_crypto::keys::Identity>, a2: impl FnOnce(M, &mut quorate_protocols::machine::Context<'_>) -> Result<(M, Vec<quorate_protocols::machine::Output<S, W>>), quorate_protocols::machine::Bug> + Send + 'static) { is!(output(<This<M>>::handled::<S, W>(a0, a1, a2)), Result<Result<(M, Vec<quorate_protocols::machine::Output<S, W>>), quorate_protocols::machine::Bug>, tokio::task::JoinError>); }
    fn held_lines<M: quorate_protocols::stored::Stored>(a0: &mut This<M>) { is!(<This<M>>::held_lines(a0), quorate_client::store::Batch); }
    fn hold<M: quorate_protocols::stored::Stored, S, W>(a0: &mut This<M>, a1: quorate_client::machine::Recorder<'_>, a2: M, a3: &[quorate_protocols::machine::Output<S, W>]) { is!(<This<M>>::hold::<S, W>(a0, a1, a2, a3), ()); }
    fn is_stale<M: quorate_protocols::stored::Stored>(a0: &mut This<M>, a1: &quorate_client::store::Store, a2: &str) { is!(output(<This<M>>::is_stale(a0, a1, a2)), Result<bool, quorate_client::store::StoreError>); }
    fn load<M: quorate_protocols::stored::Stored>(a0: &quorate_client::store::Store, a1: &'static str, a2: &str) { is!(output(<This<M>>::load(a0, a1, a2)), Result<Option<This<M>>, quorate_client::accountant::BudgetError>); }
    fn prepare<R: quorate_protocols::role::Role>(a0: &This<R>, a1: &std::sync::Arc<quorate_crypto::keys::Identity>, a2: R::Event) { is!(output(<This<R>>::prepare(a0, a1, a2)), Result<Result<quorate_client::host::RoleStep<R>, quorate_protocols::machine::Bug>, tokio::task::JoinError>); }
    fn recall<M: quorate_protocols::stored::Stored>(a0: &mut This<M>, a1: &quorate_client::store::Store, a2: &str, a3: &[quorate_protocols::stored::Record]) { is!(output(<This<M>>::recall(a0, a1, a2, a3)), Result<(), quorate_client::store::StoreError>); }
    fn stored<M: quorate_protocols::stored::Stored>(a0: &mut This<M>) { is!(output(<This<M>>::stored(a0)), Result<(), quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::host::HostStep as This;
    fn new<M, S, W>(a0: M, a1: Vec<quorate_protocols::machine::Output<S, W>>, a2: quorate_client::store::Batch) { is!(<This<M, S, W>>::new(a0, a1, a2), This<M, S, W>); }
    fn shape<M, S, W>(value: &This<M, S, W>) { match value { This { next, outputs, rows, .. } => { is!(next, &Box<M>); is!(outputs, &Vec<quorate_protocols::machine::Output<S, W>>); is!(rows, &quorate_client::store::Batch); } } }
    fn then<M, S, W>(a0: This<M, S, W>, a1: This<M, S, W>) { is!(<This<M, S, W>>::then(a0, a1), This<M, S, W>); }
    fn urgent<M, S, W>(a0: This<M, S, W>) { is!(<This<M, S, W>>::urgent(a0), This<M, S, W>); }
    fn with_rows<M, S, W>(a0: This<M, S, W>, a1: quorate_client::store::Batch) { is!(<This<M, S, W>>::with_rows(a0, a1), This<M, S, W>); }
};
const _: () = { use quorate_client::host::RoleStep as This;
    // Not checked: fn alias<R>(value: &(quorate_client::host::HostStep<R, quorate_protocols::round::messages::Message, _>))
    fn empty<R: quorate_protocols::role::Role>(a0: R) { is!(<This<R>>::empty(a0), This<R>); }
    fn handle<R: quorate_protocols::role::Role>(a0: R, a1: &mut quorate_protocols::machine::Context<'_>, a2: R::Event) { is!(<This<R>>::handle(a0, a1, a2), Result<This<R>, quorate_protocols::machine::Bug>); }
    fn handle_all<R: quorate_protocols::role::Role>(a0: R, a1: &mut quorate_protocols::machine::Context<'_>, a2: Vec<R::Event>) { is!(<This<R>>::handle_all(a0, a1, a2), Result<This<R>, quorate_protocols::machine::Bug>); }
};
const _: () = { use quorate_client::invitations::INVITATION_HEADER as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_client::invitations::Invitation as This;
    fn new(a0: (quorate_client::invitations::Invited, quorate_protocols::ids::Name, quorate_protocols::ids::Name), a1: u64, a2: u32, a3: ([u8; 8], [u8; 16])) { is!(<This>::new(a0, a1, a2, a3), This); }
    fn proof(a0: &This, a1: &[u8]) { is!(<This>::proof(a0, a1), String); }
    fn secret(a0: &This) { is!(<This>::secret(a0), &quorate_crypto::secret::Secret<[u8; 16]>); }
    fn shape(value: &This) { match value { This { id, role, name, organisation, expires_s, epoch, .. } => { is!(id, &[u8; 8]); is!(role, &quorate_client::invitations::Invited); is!(name, &quorate_protocols::ids::Name); is!(organisation, &quorate_protocols::ids::Name); is!(expires_s, &u64); is!(epoch, &u32); } } }
};
const _: () = { use quorate_client::invitations::InvitationLine as This;
    fn service(a0: &This) { is!(<This>::service(a0), &quorate_client::invitations::KnownService); }
    fn shape(value: &This) { match value { This::Address { 0: f0 } => { is!(f0, &quorate_client::invitations::KnownService); } This::Invitation { 0: f0, 1: f1 } => { is!(f0, &quorate_client::invitations::KnownService); is!(f1, &quorate_client::invitations::Invitation); } This::Token { 0: f0, 1: f1 } => { is!(f0, &quorate_client::invitations::KnownService); is!(f1, &quorate_client::invitations::Token); } } }
    fn to_text(a0: &This) { is!(<This>::to_text(a0), zeroize::Zeroizing<String>); }
};
const _: () = { use quorate_client::invitations::Invited as This;
    fn shape(value: &This) { match value { This::Party {} => {} This::Aggregator {} => {} } }
};
const _: () = { use quorate_client::invitations::KnownService as This;
    fn shape(value: &This) { match value { This { kind, name, url, tenant, verify, root } => { is!(kind, &quorate_client::invitations::ServiceKind); is!(name, &quorate_protocols::ids::Name); is!(url, &String); is!(tenant, &quorate_protocols::ids::Name); is!(verify, &quorate_crypto::keys::VerifyKey); is!(root, &Option<Vec<u8>>); } } }
};
const _: () = { use quorate_client::invitations::LineError as This;
    fn shape(value: &This) { match value { This::Foreign {} => {} This::Altered {} => {} } }
};
const _: () = { use quorate_client::invitations::MAX_LINE_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::invitations::ServiceKind as This;
    fn as_str(a0: This) { is!(<This>::as_str(a0), &'static str); }
    fn shape(value: &This) { match value { This::Authority {} => {} This::Aggregator {} => {} } }
};
const _: () = { use quorate_client::invitations::Token as This;
    fn digest(a0: &This) { is!(<This>::digest(a0), [u8; 32]); }
    fn new(a0: [u8; 32]) { is!(<This>::new(a0), This); }
};
const _: () = { use quorate_client::invitations::lines_in as This;
    fn lines_in(a0: &str) { is!(This(a0), Result<Vec<quorate_client::invitations::InvitationLine>, quorate_client::invitations::LineError>); }
};
const _: () = { use quorate_client::invitations::proves as This;
    fn proves(a0: &[u8; 16], a1: &[u8], a2: &[u8; 32]) { is!(This(a0, a1, a2), bool); }
};
const _: () = { use quorate_client::invitations::read_proof as This;
    fn read_proof(a0: &str) { is!(This(a0), Option<([u8; 8], [u8; 32])>); }
};
const _: () = { use quorate_client::joining::JoinedDeployment as This;
    fn shape(value: &This) { match value { This { name, services } => { is!(name, &Option<quorate_protocols::ids::Name>); is!(services, &Vec<quorate_client::invitations::KnownService>); } } }
};
const _: () = { use quorate_client::joining::SERVICE as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_client::joining::join as This;
    fn join(a0: &quorate_client::store::Store, a1: &quorate_client::transport::Transport, a2: &[quorate_client::invitations::InvitationLine]) { is!(output(This(a0, a1, a2)), Result<quorate_client::joining::JoinedDeployment, quorate_client::PartyError>); }
};
const _: () = { use quorate_client::joining::keep as This;
    fn keep(a0: quorate_client::store::Batch, a1: &quorate_client::invitations::KnownService) { is!(This(a0, a1), quorate_client::store::Batch); }
};
const _: () = { use quorate_client::joining::known as This;
    fn known(a0: &std::path::Path, a1: &quorate_client::store::StoreOptions) { is!(output(This(a0, a1)), Result<quorate_client::joining::JoinedDeployment, quorate_client::PartyError>); }
};
const _: () = { use quorate_client::joining::services as This;
    fn services(a0: &quorate_client::store::Store) { is!(output(This(a0)), Result<Vec<quorate_client::invitations::KnownService>, quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::joining::trust as This;
    fn trust(a0: &quorate_client::store::Store, a1: &quorate_client::transport::Transport) { is!(output(This(a0, a1)), Result<Vec<quorate_client::invitations::KnownService>, quorate_client::PartyError>); }
};
const _: () = { use quorate_client::keys::Certificates as This;
    fn alias(value: &(std::collections::BTreeMap<quorate_protocols::ids::Name, quorate_protocols::wire::Signed<quorate_protocols::enrol::Enrolled>>)) { is!(value, &This); }
};
const _: () = { use quorate_client::keys::PinnedAuthority as This;
    fn shape(value: &This) { match value { This { url, key, tenant } => { is!(url, &String); is!(key, &quorate_protocols::job::AuthorityKey); is!(tenant, &quorate_protocols::ids::Name); } } }
};
const _: () = { use quorate_client::keys::enrol as This;
    fn enrol(a0: &quorate_client::store::Store, a1: &quorate_client::transport::Transport, a2: &quorate_protocols::ids::Name, a3: &[quorate_client::keys::PinnedAuthority]) { is!(output(This(a0, a1, a2, a3)), Result<(quorate_client::engine::StoredIdentity, quorate_client::keys::Certificates), quorate_client::PartyError>); }
};
const _: () = { use quorate_client::keys::entry as This;
    fn entry(a0: &quorate_protocols::ids::Name, a1: &quorate_client::engine::StoredIdentity) { is!(This(a0, a1), quorate_protocols::job::RosterEntry); }
};
const _: () = { use quorate_client::keys::known_urls as This;
    fn known_urls(a0: &quorate_client::store::Store) { is!(output(This(a0)), Result<Vec<String>, quorate_client::PartyError>); }
};
const _: () = { use quorate_client::keys::meet_aggregator as This;
    fn meet_aggregator(a0: &quorate_client::store::Store, a1: &quorate_client::transport::Transport, a2: &str) { is!(output(This(a0, a1, a2)), Result<quorate_client::api::AggregatorInfo, quorate_client::PartyError>); }
};
const _: () = { use quorate_client::keys::meet_authority as This;
    fn meet_authority(a0: &quorate_client::store::Store, a1: &quorate_client::transport::Transport, a2: &str) { is!(output(This(a0, a1, a2)), Result<(quorate_client::keys::PinnedAuthority, Option<u64>), quorate_client::PartyError>); }
};
const _: () = { use quorate_client::keys::party_of as This;
    fn party_of(a0: &quorate_client::store::Store) { is!(output(This(a0)), Result<Option<quorate_protocols::ids::Name>, quorate_client::PartyError>); }
};
const _: () = { use quorate_client::keys::pin_party as This;
    fn pin_party(a0: &quorate_client::store::Store, a1: &quorate_protocols::ids::Name) { is!(output(This(a0, a1)), Result<(), quorate_client::PartyError>); }
};
const _: () = { use quorate_client::keys::pinned as This;
    fn pinned(a0: &quorate_client::store::Store, a1: &quorate_protocols::ids::Name) { is!(output(This(a0, a1)), Result<Option<quorate_protocols::job::AuthorityKey>, quorate_client::PartyError>); }
};
const _: () = { use quorate_client::keys::rotate as This;
    fn rotate(a0: &quorate_client::store::Store, a1: &quorate_client::transport::Transport, a2: &quorate_protocols::ids::Name, a3: &[quorate_client::keys::PinnedAuthority]) { is!(output(This(a0, a1, a2, a3)), Result<(quorate_client::engine::StoredIdentity, quorate_client::keys::Certificates), quorate_client::PartyError>); }
};
const _: () = { use quorate_client::learn::LearnError as This;
    fn shape(value: &This) { match value { This::Io { path, source } => { is!(path, &String); is!(source, &std::io::Error); } This::Csv { 0: f0 } => { is!(f0, &_); } This::Data { 0: f0 } => { is!(f0, &String); } This::Round { 0: f0 } => { is!(f0, &u32); } This::State {} => {} This::Diverged { 0: f0 } => { is!(f0, &usize); } This::UnknownParty { 0: f0 } => { is!(f0, &String); } This::Workload { 0: f0 } => { is!(f0, &quorate_protocols::workload::WorkloadError); } This::Codec { 0: f0 } => { is!(f0, &quorate_crypto::fixed::CodecError); } This::Payload { 0: f0 } => { is!(f0, &quorate_protocols::payload::PayloadError); } This::Model { 0: f0 } => { is!(f0, &quorate_protocols::model::ModelError); } _other => {} } }
};
const _: () = { use quorate_client::learn::absence::describe_absent as This;
    fn describe_absent(a0: &[quorate_protocols::ids::Name]) { is!(This(a0), Option<String>); }
};
const _: () = { use quorate_client::learn::absence::find_absent as This;
    fn find_absent(a0: &[quorate_client::learn::model_file::OpenedRound], a1: &[quorate_protocols::ids::Name]) { is!(This(a0, a1), Vec<quorate_protocols::ids::Name>); }
};
const _: () = { use quorate_client::learn::audit::AuditedModel as This;
    fn shape(value: &This) { match value { This { round, epsilon, attacks } => { is!(round, &u32); is!(epsilon, &f64); is!(attacks, &Vec<quorate_client::learn::audit::MembershipAttack>); } } }
};
const _: () = { use quorate_client::learn::audit::ExposedRow as This;
    fn shape(value: &This) { match value { This { row, score, false_positive_rate, .. } => { is!(row, &usize); is!(score, &f64); is!(false_positive_rate, &f64); } } }
};
const _: () = { use quorate_client::learn::audit::ExposedRows as This;
    fn shape(value: &This) { match value { This { training_rows, other_rows, false_positive_rate, expected_by_chance, exposed, .. } => { is!(training_rows, &usize); is!(other_rows, &usize); is!(false_positive_rate, &f64); is!(expected_by_chance, &f64); is!(exposed, &Vec<quorate_client::learn::audit::ExposedRow>); } } }
};
const _: () = { use quorate_client::learn::audit::ExposureRequest as This;
    fn shape<'a>(value: &This<'a>) { match value { This { party, member, false_positive_rate } => { is!(party, &Option<&'a str>); is!(member, &Option<&'a str>); is!(false_positive_rate, &f64); } } }
};
const _: () = { use quorate_client::learn::audit::MembershipAttack as This;
    fn shape(value: &This) { match value { This { attack, epsilon, points } => { is!(attack, &String); is!(epsilon, &f64); is!(points, &Vec<(f64, f64)>); } } }
};
const _: () = { use quorate_client::learn::audit::PrivacyAudit as This;
    fn new(a0: &quorate_protocols::workload::AuditSpec, a1: &[i64]) { is!(<This>::new(a0, a1), Result<This, quorate_client::learn::LearnError>); }
    fn of(a0: &quorate_client::learn::model_file::ModelFile) { is!(<This>::of(a0), Option<This>); }
    fn shape(value: &This) { match value { This { rows, epsilon, claimed, alarm, models } => { is!(rows, &u64); is!(epsilon, &f64); is!(claimed, &Option<f64>); is!(alarm, &bool); is!(models, &Vec<quorate_client::learn::audit::AuditedModel>); } } }
};
const _: () = { use quorate_client::learn::audit::counts as This;
    fn counts(a0: &quorate_protocols::workload::AuditSpec, a1: &quorate_client::learn::data::Dataset, a2: &str) { is!(This(a0, a1, a2), Result<Vec<i64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::audit::find_exposed_rows as This;
    fn find_exposed_rows(a0: &quorate_client::learn::model_file::ModelFile, a1: &quorate_client::table::Table, a2: &quorate_client::learn::audit::ExposureRequest<'_>) { is!(This(a0, a1, a2), Result<quorate_client::learn::audit::ExposedRows, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::audit::wanted as This;
    fn wanted(a0: &[quorate_client::learn::model_file::ModelFile], a1: Option<&str>) { is!(This(a0, a1), Result<quorate_protocols::workload::Workload, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::audit::wanted_in_full as This;
    fn wanted_in_full(a0: &[quorate_client::learn::model_file::ModelFile], a1: Option<&str>) { is!(This(a0, a1), Result<quorate_protocols::workload::Workload, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::boost::BinnedRows as This;
    fn new(a0: &quorate_protocols::workload::BoostSpec, a1: &quorate_protocols::model::Boost, a2: &quorate_client::learn::data::Dataset) { is!(<This>::new(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
    fn scores(a0: &This, a1: &quorate_protocols::workload::BoostSpec, a2: &quorate_protocols::model::Boost) { is!(<This>::scores(a0, a1, a2), Vec<Vec<i64>>); }
};
const _: () = { use quorate_client::learn::boost::Booster as This;
    fn contribution(a0: &mut Option<This>, a1: &quorate_protocols::workload::BoostSpec, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset) { is!(<This>::contribution(a0, a1, a2, a3), Result<Vec<i64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::boost::XgboostFile as This;
    fn find_percent_texts(a0: &This, a1: &quorate_client::table::Table) { is!(<This>::find_percent_texts(a0, a1), Vec<&str>); }
    fn read(a0: &std::path::Path) { is!(<This>::read(a0), Result<Option<This>, quorate_client::learn::LearnError>); }
    fn scores(a0: &This, a1: &quorate_client::table::Table) { is!(<This>::scores(a0, a1), Result<Vec<Vec<f64>>, quorate_client::learn::LearnError>); }
    fn set_stop_at_best(a0: &mut This, a1: bool) { is!(<This>::set_stop_at_best(a0, a1), ()); }
    fn shape(value: &This) { match value { This { best_iteration, .. } => { is!(best_iteration, &Option<usize>); } } }
    fn stops_at_best(a0: &This) { is!(<This>::stops_at_best(a0), bool); }
};
const _: () = { use quorate_client::learn::boost::contributions as This;
    fn contributions(a0: &quorate_protocols::workload::BoostSpec, a1: &quorate_protocols::model::Boost, a2: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2), Result<Vec<Vec<Vec<f64>>>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::boost::feature_names as This;
    fn feature_names(a0: &quorate_protocols::workload::BoostSpec) { is!(This(a0), Vec<String>); }
};
const _: () = { use quorate_client::learn::boost::features as This;
    fn features(a0: &quorate_protocols::workload::BoostSpec, a1: &quorate_client::learn::data::Dataset) { is!(This(a0, a1), Vec<f32>); }
};
const _: () = { use quorate_client::learn::boost::importance as This;
    fn importance(a0: &quorate_protocols::workload::BoostSpec, a1: &quorate_protocols::model::ModelState) { is!(This(a0, a1), Result<Vec<(String, f64)>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::boost::leanings as This;
    fn leanings(a0: &quorate_protocols::workload::BoostSpec, a1: &[i64]) { is!(This(a0, a1), Vec<f64>); }
};
const _: () = { use quorate_client::learn::boost::split as This;
    fn split(a0: &quorate_protocols::workload::BoostSpec, a1: &quorate_client::learn::data::Dataset) { is!(This(a0, a1), Result<(quorate_client::learn::data::Dataset, quorate_client::learn::data::Dataset), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::boost::to_xgboost as This;
    fn to_xgboost(a0: &quorate_protocols::workload::BoostSpec, a1: &quorate_protocols::model::ModelState) { is!(This(a0, a1), Result<serde_json::Value, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::boost::trees as This;
    fn trees(a0: &quorate_protocols::model::ModelState) { is!(This(a0), Result<&quorate_protocols::model::Boost, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::boost::xgboost_names as This;
    fn xgboost_names(a0: &quorate_protocols::workload::BoostSpec) { is!(This(a0), Vec<String>); }
};
const _: () = { use quorate_client::learn::compare::JointAndOwn as This;
    fn gains(a0: &This) { is!(<This>::gains(a0), bool); }
    fn shape(value: &This) { match value { This { rows, positives, joint, own } => { is!(rows, &usize); is!(positives, &Option<usize>); is!(joint, &quorate_client::learn::compare::ModelQuality); is!(own, &quorate_client::learn::compare::ModelQuality); } } }
};
const _: () = { use quorate_client::learn::compare::JointAndOwnErrors as This;
    fn shape(value: &This) { match value { This { rows, joint_rmse, own_rmse, .. } => { is!(rows, &usize); is!(joint_rmse, &f64); is!(own_rmse, &f64); } } }
};
const _: () = { use quorate_client::learn::compare::ModelQuality as This;
    fn shape(value: &This) { match value { This { average_precision, recall, auc, log_loss } => { is!(average_precision, &Option<f64>); is!(recall, &Option<f64>); is!(auc, &f64); is!(log_loss, &f64); } } }
};
const _: () = { use quorate_client::learn::compare::compare as This;
    fn compare(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset, a4: &str) { is!(This(a0, a1, a2, a3, a4), Result<Option<quorate_client::learn::compare::JointAndOwn>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::compare::doubt_joint_labels as This;
    fn doubt_joint_labels(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2, a3), Result<Option<String>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::continued::continued as This;
    fn continued(a0: &quorate_client::learn::model_file::ModelFile, a1: Option<u32>) { is!(This(a0, a1), Result<quorate_protocols::workload::Workload, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::continued::continues_from as This;
    fn continues_from(a0: &quorate_protocols::workload::Workload, a1: &quorate_client::learn::model_file::ModelFile) { is!(This(a0, a1), bool); }
};
const _: () = { use quorate_client::learn::counts::Bayes as This;
    fn class(a0: &This, a1: &[u32]) { is!(<This>::class(a0, a1), u32); }
    fn new(a0: &quorate_protocols::workload::BayesSpec, a1: &quorate_protocols::model::ModelState) { is!(<This>::new(a0, a1), Result<This, quorate_client::learn::LearnError>); }
    fn probabilities(a0: &This, a1: &[u32]) { is!(<This>::probabilities(a0, a1), Vec<f64>); }
};
const _: () = { use quorate_client::learn::counts::RowValues as This;
    fn new(a0: &quorate_protocols::workload::TableSpec, a1: &quorate_client::learn::data::Dataset) { is!(<This>::new(a0, a1), Result<This, quorate_client::learn::LearnError>); }
    fn rows(a0: &This) { let _: &dyn Iterator<Item = &[u32]> = &<This>::rows(a0); }
};
const _: () = { use quorate_client::learn::counts::bayes_counts as This;
    fn bayes_counts(a0: &quorate_protocols::workload::BayesSpec, a1: &quorate_client::learn::data::Dataset) { is!(This(a0, a1), Result<Vec<i64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::counts::tree as This;
    fn tree(a0: &quorate_protocols::model::ModelState) { is!(This(a0), Result<&quorate_protocols::model::Tree, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::counts::tree_counts as This;
    fn tree_counts(a0: &quorate_protocols::workload::TreeSpec, a1: &quorate_protocols::model::ModelState, a2: &quorate_client::learn::data::Dataset, a3: u32) { is!(This(a0, a1, a2, a3), Result<Vec<i64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::data::Dataset as This;
    fn count(a0: &This) { is!(<This>::count(a0), usize); }
    fn counted(a0: &This) { is!(<This>::counted(a0), std::borrow::Cow<'_, This>); }
    fn empty() { is!(<This>::empty(), This); }
    fn encode_row<'a>(a0: &This, a1: usize, a2: &'a mut Vec<u8>) { is!(<This>::encode_row(a0, a1, a2), &'a [u8]); }
    fn is_counted(a0: &This, a1: usize) { is!(<This>::is_counted(a0, a1), bool); }
    fn new(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::Schema, a2: &[usize]) { is!(<This>::new(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
    fn of_job(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::Workload, a2: &[usize]) { is!(<This>::of_job(a0, a1, a2), Result<(This, Vec<quorate_client::learn::data::UnusableValues>), quorate_client::learn::LearnError>); }
    fn select(a0: &This, a1: &[usize]) { is!(<This>::select(a0, a1), This); }
    fn shape(value: &This) { match value { This { rows, numeric, levels, labels } => { is!(rows, &usize); is!(numeric, &Vec<f64>); is!(levels, &Vec<u32>); is!(labels, &Vec<u32>); } } }
    fn to_score(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::Schema, a2: &[usize]) { is!(<This>::to_score(a0, a1, a2), Result<(This, Vec<quorate_client::learn::data::UnusableValues>), quorate_client::learn::LearnError>); }
    fn unlabelled(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::Schema, a2: &[usize]) { is!(<This>::unlabelled(a0, a1, a2), Result<(This, Vec<quorate_client::learn::data::UnusableValues>), quorate_client::learn::LearnError>); }
    fn with_losses(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::Schema, a2: &[usize]) { is!(<This>::with_losses(a0, a1, a2), Result<(This, Vec<quorate_client::learn::data::UnusableValues>), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::data::Hints as This;
    fn named(a0: &str) { is!(<This>::named(a0), This); }
    fn shape(value: &This) { match value { This { categorical, ignored } => { is!(categorical, &Vec<String>); is!(ignored, &Vec<String>); } } }
};
const _: () = { use quorate_client::learn::data::INFERRED_CLASSES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::learn::data::INFERRED_LEVELS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::learn::data::Inferred as This;
    fn shape(value: &This) { match value { This { schema, left_out, notes } => { is!(schema, &quorate_protocols::workload::Schema); is!(left_out, &Vec<quorate_client::learn::data::LeftOut>); is!(notes, &Vec<String>); } } }
};
const _: () = { use quorate_client::learn::data::LeftOut as This;
    fn shape(value: &This) { match value { This { column, why } => { is!(column, &String); is!(why, &String); } } }
};
const _: () = { use quorate_client::learn::data::NOT_COUNTED as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_client::learn::data::RESERVED as This;
    fn constant() { is!(&This, &[&str; 2]); }
};
const _: () = { use quorate_client::learn::data::UnusableValues as This;
    fn shape(value: &This) { match value { This { column, rows, clipped, unknown, missing, example } => { is!(column, &String); is!(rows, &usize); is!(clipped, &usize); is!(unknown, &usize); is!(missing, &usize); is!(example, &Option<(u64, String)>); } } }
    fn share(a0: &This) { is!(<This>::share(a0), f64); }
};
const _: () = { use quorate_client::learn::data::infer as This;
    fn infer(a0: &quorate_client::table::Table, a1: &str, a2: &quorate_client::learn::data::Hints) { is!(This(a0, a1, a2), Result<quorate_client::learn::data::Inferred, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::data::infer_columns as This;
    fn infer_columns(a0: &quorate_client::table::Table, a1: &str, a2: &quorate_client::learn::data::Hints) { is!(This(a0, a1, a2), Result<Vec<quorate_protocols::workload::Column>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::data::infer_schema as This;
    fn infer_schema(a0: &quorate_client::table::Table, a1: &str, a2: &quorate_client::learn::data::Hints) { is!(This(a0, a1, a2), Result<quorate_protocols::workload::Schema, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::data::infer_to_send as This;
    fn infer_to_send(a0: &quorate_client::table::Table, a1: &str, a2: &quorate_client::learn::data::Hints, a3: bool) { is!(This(a0, a1, a2, a3), Result<quorate_client::learn::data::Inferred, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::data::real_value as This;
    fn real_value(a0: u32) { is!(This(a0), f64); }
};
const _: () = { use quorate_client::learn::evaluate::Assessment as This;
    fn new(a0: &quorate_client::learn::model_file::ModelFile) { is!(<This>::new(a0), Result<This, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { all, by, groups, changes } => { is!(all, &quorate_client::api::Evaluation); is!(by, &Vec<quorate_client::learn::evaluate::Slice>); is!(groups, &Vec<quorate_client::learn::evaluate::GroupStanding>); is!(changes, &Vec<quorate_client::learn::evaluate::drift::DriftChange>); } } }
};
const _: () = { use quorate_client::learn::evaluate::Findings as This;
    fn new(a0: &quorate_client::learn::model_file::ModelFile) { is!(<This>::new(a0), Result<This, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { assessment, doubts } => { is!(assessment, &quorate_client::learn::evaluate::Assessment); is!(doubts, &Vec<String>); } } }
};
const _: () = { use quorate_client::learn::evaluate::GroupStanding as This;
    fn disparate_impact(a0: &This) { is!(<This>::disparate_impact(a0), Option<f64>); }
    fn is_unequal(a0: &This) { is!(<This>::is_unequal(a0), bool); }
    fn shape(value: &This) { match value { This { column, value, rows, decided, found, false_alarms, parity, opportunity, odds, impact } => { is!(column, &String); is!(value, &String); is!(rows, &u64); is!(decided, &Option<f64>); is!(found, &Option<f64>); is!(false_alarms, &Option<f64>); is!(parity, &Option<f64>); is!(opportunity, &Option<f64>); is!(odds, &Option<f64>); is!(impact, &Option<f64>); } } }
};
const _: () = { use quorate_client::learn::evaluate::ImpactInterval as This;
    fn is_of(a0: &This, a1: &quorate_client::learn::evaluate::GroupStanding) { is!(<This>::is_of(a0, a1), bool); }
    fn shape(value: &This) { match value { This { column, value, low, high, verdict, .. } => { is!(column, &String); is!(value, &String); is!(low, &f64); is!(high, &f64); is!(verdict, &quorate_client::learn::evaluate::ImpactVerdict); } } }
};
const _: () = { use quorate_client::learn::evaluate::ImpactVerdict as This;
    fn shape(value: &This) { match value { This::WithinRule {} => {} This::Unequal {} => {} This::TooFewToTell {} => {} _other => {} } }
};
const _: () = { use quorate_client::learn::evaluate::Slice as This;
    fn shape(value: &This) { match value { This { column, value, evaluation } => { is!(column, &String); is!(value, &String); is!(evaluation, &quorate_client::api::Evaluation); } } }
};
const _: () = { use quorate_client::learn::evaluate::alert_score as This;
    fn alert_score(a0: &quorate_client::learn::model_file::ModelFile) { is!(This(a0), Option<f64>); }
};
const _: () = { use quorate_client::learn::evaluate::counts as This;
    fn counts(a0: &quorate_protocols::workload::EvaluateSpec, a1: &quorate_client::learn::data::Dataset) { is!(This(a0, a1), Result<Vec<i64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::evaluate::drift::Drift as This;
    fn shape(value: &This) { match value { This { changes, doubts } => { is!(changes, &Vec<quorate_client::learn::evaluate::drift::DriftChange>); is!(doubts, &Vec<String>); } } }
};
const _: () = { use quorate_client::learn::evaluate::drift::DriftChange as This;
    fn shape(value: &This) { match value { This { column, value, what, psi, before, now } => { is!(column, &String); is!(value, &String); is!(what, &String); is!(psi, &Option<f64>); is!(before, &String); is!(now, &String); } } }
};
const _: () = { use quorate_client::learn::evaluate::drift::between as This;
    fn between(a0: &quorate_client::learn::model_file::ModelFile, a1: &quorate_client::learn::model_file::ModelFile) { is!(This(a0, a1), Result<Vec<quorate_client::learn::evaluate::drift::DriftChange>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::evaluate::drift::compare as This;
    fn compare(a0: &quorate_client::learn::model_document::ModelDocument, a1: &quorate_client::learn::model_document::ModelDocument) { is!(This(a0, a1), Result<quorate_client::learn::evaluate::drift::Drift, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::evaluate::drift::describe_unlisted as This;
    fn describe_unlisted(a0: &quorate_client::learn::model_file::ModelFile) { is!(This(a0), Option<String>); }
};
const _: () = { use quorate_client::learn::evaluate::list_impact_intervals as This;
    fn list_impact_intervals(a0: &quorate_client::learn::model_file::ModelFile) { is!(This(a0), Result<Vec<quorate_client::learn::evaluate::ImpactInterval>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::evaluate::versus::BetterEvaluated as This;
    fn shape(value: &This) { match value { This { model, decided_by, old, new } => { is!(model, &Option<quorate_client::learn::evaluate::versus::ComparedModel>); is!(decided_by, &String); is!(old, &f64); is!(new, &f64); } } }
};
const _: () = { use quorate_client::learn::evaluate::versus::ComparedFigure as This;
    fn shape(value: &This) { match value { This { name, old, new, interval, better } => { is!(name, &String); is!(old, &f64); is!(new, &f64); is!(interval, &[f64; 2]); is!(better, &Option<quorate_client::learn::evaluate::versus::ComparedModel>); } } }
};
const _: () = { use quorate_client::learn::evaluate::versus::ComparedModel as This;
    fn shape(value: &This) { match value { This::Old {} => {} This::New {} => {} } }
};
const _: () = { use quorate_client::learn::evaluate::versus::ModelComparison as This;
    fn is_comparison(a0: &quorate_protocols::workload::Workload) { is!(<This>::is_comparison(a0), bool); }
    fn is_new_model(a0: &quorate_protocols::workload::Workload, a1: &quorate_client::learn::model_file::ModelFile) { is!(<This>::is_new_model(a0, a1), Option<bool>); }
    fn lines(a0: &This) { is!(<This>::lines(a0), Vec<String>); }
    fn new(a0: &quorate_client::learn::model_file::ModelFile) { is!(<This>::new(a0), Result<This, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { better, decided_by, figures, old, new } => { is!(better, &Option<quorate_client::learn::evaluate::versus::ComparedModel>); is!(decided_by, &Option<String>); is!(figures, &Vec<quorate_client::learn::evaluate::versus::ComparedFigure>); is!(old, &quorate_client::api::Evaluation); is!(new, &quorate_client::api::Evaluation); } } }
};
const _: () = { use quorate_client::learn::evaluate::versus::better_evaluated as This;
    fn better_evaluated(a0: &quorate_client::learn::model_file::ModelFile, a1: &quorate_client::learn::model_file::ModelFile) { is!(This(a0, a1), Result<Option<quorate_client::learn::evaluate::versus::BetterEvaluated>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::evaluate::versus::compared as This;
    fn compared(a0: &quorate_client::learn::model_file::ModelFile, a1: &quorate_client::learn::model_file::ModelFile) { is!(This(a0, a1), Result<quorate_protocols::workload::Workload, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::evaluate::wanted::GroupingRule as This;
    fn of_document(a0: &This, a1: &quorate_client::learn::model_document::ModelDocument) { is!(<This>::of_document(a0, a1), Result<quorate_protocols::workload::Workload, quorate_client::learn::LearnError>); }
    fn of_model(a0: &This, a1: &quorate_client::learn::model_file::ModelFile) { is!(<This>::of_model(a0, a1), Result<quorate_protocols::workload::Workload, quorate_client::learn::LearnError>); }
    fn of_scores(a0: &This, a1: quorate_protocols::workload::Schema, a2: &str) { is!(<This>::of_scores(a0, a1, a2), Result<quorate_protocols::workload::Workload, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { by, groups } => { is!(by, &Vec<String>); is!(groups, &Vec<String>); } } }
};
const _: () = { use quorate_client::learn::evaluate::wanted::deciding_at as This;
    fn deciding_at(a0: quorate_protocols::workload::Workload, a1: f64) { is!(This(a0, a1), Result<quorate_protocols::workload::Workload, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::export::ExpectedInput as This;
    fn shape(value: &This) { match value { This { name, holds, missing } => { is!(name, &String); is!(holds, &String); is!(missing, &String); } } }
};
const _: () = { use quorate_client::learn::export::ExportFormat as This;
    fn shape(value: &This) { match value { This::Xgboost {} => {} This::Onnx {} => {} This::Pmml {} => {} This::Sql {} => {} } }
};
const _: () = { use quorate_client::learn::export::ExportedModel as This;
    fn shape(value: &This) { match value { This { content, inputs, output } => { is!(content, &Vec<u8>); is!(inputs, &Vec<quorate_client::learn::export::ExpectedInput>); is!(output, &String); } } }
};
const _: () = { use quorate_client::learn::export::PortableModel as This;
    fn write(a0: &This, a1: quorate_client::learn::export::ExportFormat) { is!(<This>::write(a0, a1), Result<quorate_client::learn::export::ExportedModel, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::features::Design as This;
    fn count(a0: &This) { is!(<This>::count(a0), usize); }
    fn new(a0: &quorate_protocols::workload::TrainSpec, a1: &quorate_protocols::model::ModelState, a2: &quorate_client::learn::data::Dataset) { is!(<This>::new(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
    fn row(a0: &This, a1: usize) { is!(<This>::row(a0, a1), quorate_client::learn::features::DesignRow<'_>); }
    fn shape(value: &This) { match value { This { rows, features, dense_features, dense, ones_per_row, ones, labels, treated } => { is!(rows, &usize); is!(features, &usize); is!(dense_features, &Vec<usize>); is!(dense, &Vec<f64>); is!(ones_per_row, &usize); is!(ones, &Vec<usize>); is!(labels, &Vec<usize>); is!(treated, &Vec<[f64; 2]>); } } }
    fn with_moments(a0: &quorate_protocols::workload::Schema, a1: &quorate_protocols::model::MomentTable, a2: &quorate_client::learn::data::Dataset) { is!(<This>::with_moments(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::features::DesignRow as This;
    fn add_to(a0: &This<'_>, a1: f64, a2: &mut [f64]) { is!(<This<'_>>::add_to(a0, a1, a2), ()); }
    fn dot(a0: &This<'_>, a1: &[f64]) { is!(<This<'_>>::dot(a0, a1), f64); }
    fn shape<'a>(value: &This<'a>) { match value { This { dense_features, dense, ones, label, weight, pull } => { is!(dense_features, &&'a [usize]); is!(dense, &&'a [f64]); is!(ones, &&'a [usize]); is!(label, &usize); is!(weight, &f64); is!(pull, &f64); } } }
};
const _: () = { use quorate_client::learn::features::draft_scaling as This;
    fn draft_scaling(a0: &quorate_protocols::workload::Schema, a1: &quorate_client::learn::data::Dataset) { is!(This(a0, a1), Result<std::collections::BTreeMap<String, quorate_protocols::workload::ColumnScaling>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::features::feature_names as This;
    fn feature_names(a0: &quorate_protocols::workload::Schema) { is!(This(a0), Vec<String>); }
};
const _: () = { use quorate_client::learn::features::local_moments as This;
    fn local_moments(a0: &quorate_protocols::workload::Schema, a1: &quorate_client::learn::data::Dataset) { is!(This(a0, a1), Vec<i64>); }
};
const _: () = { use quorate_client::learn::features::names_of as This;
    fn names_of(a0: &quorate_protocols::workload::Column) { is!(This(a0), Vec<String>); }
};
const _: () = { use quorate_client::learn::fit::Fitted as This;
    fn new(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::Workload, a2: &str) { is!(<This>::new(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
    fn of_job(a0: &quorate_client::table::Table, a1: &quorate_protocols::job::Manifest, a2: &str) { is!(<This>::of_job(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { rows, losses, notes } => { is!(rows, &quorate_client::learn::data::Dataset); is!(losses, &Vec<quorate_client::learn::data::UnusableValues>); is!(notes, &Vec<String>); } } }
};
const _: () = { use quorate_client::learn::held_out::AlertBin as This;
    fn shape(value: &This) { match value { This { probability, rows, precision, recall } => { is!(probability, &f64); is!(rows, &u64); is!(precision, &f64); is!(recall, &f64); } } }
};
const _: () = { use quorate_client::learn::held_out::counts as This;
    fn counts(a0: &quorate_protocols::workload::TrainSpec, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2, a3), Result<Vec<i64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::held_out::split as This;
    fn split(a0: &quorate_protocols::workload::EvaluatedSpec, a1: &str, a2: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2), (quorate_client::learn::data::Dataset, quorate_client::learn::data::Dataset)); }
};
const _: () = { use quorate_client::learn::identifiers::IdentifierKind as This;
    fn like(a0: &str) { is!(<This>::like(a0), Option<This>); }
    fn shape(value: &This) { match value { This::Iban {} => {} This::Card {} => {} This::Email {} => {} This::Phone {} => {} This::NationalId {} => {} This::Token {} => {} This::NetworkAddress {} => {} This::Person {} => {} This::PostalAddress {} => {} This::Number {} => {} _other => {} } }
    fn sure(a0: &str) { is!(<This>::sure(a0), Option<This>); }
};
const _: () = { use quorate_client::learn::identifiers::refuse_identifiers as This;
    fn refuse_identifiers(a0: &quorate_protocols::workload::Workload) { is!(This(a0), Result<(), quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_client::learn::infer::InferredColumns as This;
    fn shape(value: &This) { match value { This { columns, left_out, notes } => { is!(columns, &Vec<quorate_protocols::workload::Column>); is!(left_out, &Vec<quorate_client::learn::data::LeftOut>); is!(notes, &Vec<String>); } } }
};
const _: () = { use quorate_client::learn::infer::SENT_LEVEL_ROWS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::learn::infer::infer_features as This;
    fn infer_features(a0: &quorate_client::table::Table, a1: Option<&str>, a2: &quorate_client::learn::data::Hints, a3: bool) { is!(This(a0, a1, a2, a3), Result<quorate_client::learn::infer::InferredColumns, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::infer::infer_features_keeping as This;
    fn infer_features_keeping(a0: &quorate_client::table::Table, a1: Option<&str>, a2: &quorate_client::learn::data::Hints, a3: &[String]) { is!(This(a0, a1, a2, a3), Result<quorate_client::learn::infer::InferredColumns, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::infer::infer_to_send_keeping as This;
    fn infer_to_send_keeping(a0: &quorate_client::table::Table, a1: &str, a2: &quorate_client::learn::data::Hints, a3: bool, a4: &[String]) { is!(This(a0, a1, a2, a3, a4), Result<quorate_client::learn::data::Inferred, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::learner::Continued as This;
    fn shape(value: &This) { match value { This { workload, first, state } => { is!(workload, &quorate_protocols::workload::Workload); is!(first, &u32); is!(state, &quorate_protocols::model::ModelState); } } }
};
const _: () = { use quorate_client::learn::learner::HeldOutParts as This;
    fn shape(value: &This) { match value { This { seen, held_out, own } => { is!(seen, &quorate_client::learn::data::Dataset); is!(held_out, &quorate_client::learn::data::Dataset); is!(own, &quorate_protocols::workload::Workload); } } }
};
const _: () = { use quorate_client::learn::learner::JobPreset as This;
    fn shape(value: &This) { match value { This { name, about, workload } => { is!(name, &&'static str); is!(about, &&'static str); is!(workload, &fn(quorate_protocols::workload::Schema, &quorate_client::learn::learner::TrainingRequest) -> quorate_protocols::workload::Workload); } } }
};
const _: () = { use quorate_client::learn::learner::Learner as This;
    fn apart<Implementor: This>(a0: &Implementor, a1: &quorate_protocols::model::ModelState, a2: &quorate_client::learn::data::Dataset, a3: &str) { is!(<Implementor as This>::apart(a0, a1, a2, a3), Result<Option<quorate_client::learn::learner::HeldOutParts>, quorate_client::learn::LearnError>); }
    fn chosen_round<Implementor: This>(a0: &Implementor, a1: &quorate_protocols::model::ModelState) { is!(<Implementor as This>::chosen_round(a0, a1), Option<u32>); }
    fn classes<Implementor: This>(a0: &Implementor, a1: quorate_client::learn::learner::Model<'_>, a2: &quorate_client::learn::data::Dataset) { is!(<Implementor as This>::classes(a0, a1, a2), Result<Vec<u32>, quorate_client::learn::LearnError>); }
    fn continued<Implementor: This>(a0: &Implementor, a1: &quorate_protocols::model::ModelState, a2: Option<u32>) { is!(<Implementor as This>::continued(a0, a1, a2), Result<quorate_client::learn::learner::Continued, quorate_client::learn::LearnError>); }
    fn contribution<Implementor: This>(a0: &mut Implementor, a1: &quorate_client::learn::learner::RoundInput<'_>) { is!(<Implementor as This>::contribution(a0, a1), Result<(u64, Vec<i64>), quorate_client::learn::LearnError>); }
    fn describe<Implementor: This>(a0: &Implementor, a1: &quorate_client::learn::model_file::ModelFile, a2: Option<&quorate_protocols::payload::OpenedSum>) { is!(<Implementor as This>::describe(a0, a1, a2), Result<serde_json::Value, quorate_client::learn::LearnError>); }
    fn export<Implementor: This>(a0: &Implementor, a1: quorate_client::learn::learner::Model<'_>, a2: quorate_client::learn::export::ExportFormat) { is!(<Implementor as This>::export(a0, a1, a2), Result<quorate_client::learn::export::ExportedModel, quorate_client::learn::LearnError>); }
    fn has_failed<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::has_failed(a0), bool); }
    fn importance<Implementor: This>(a0: &Implementor, a1: &quorate_protocols::model::ModelState) { is!(<Implementor as This>::importance(a0, a1), Result<Vec<(String, f64)>, quorate_client::learn::LearnError>); }
    fn lines<Implementor: This>(a0: &Implementor, a1: &quorate_client::learn::model_file::ModelFile) { is!(<Implementor as This>::lines(a0, a1), Result<Vec<String>, quorate_client::learn::LearnError>); }
    fn metrics<Implementor: This>(a0: &Implementor, a1: quorate_client::learn::learner::Model<'_>, a2: &quorate_client::learn::data::Dataset) { is!(<Implementor as This>::metrics(a0, a1, a2), Result<quorate_client::learn::metrics::Metrics, quorate_client::learn::LearnError>); }
    fn portable<Implementor: This>(a0: &Implementor, a1: quorate_client::learn::learner::Model<'_>) { is!(<Implementor as This>::portable(a0, a1), Result<quorate_client::learn::export::PortableModel, quorate_client::learn::LearnError>); }
    fn reasons<Implementor: This>(a0: &Implementor, a1: quorate_client::learn::learner::Model<'_>, a2: &quorate_client::learn::data::Dataset) { is!(<Implementor as This>::reasons(a0, a1, a2), Result<quorate_client::learn::reasons::Reasons, quorate_client::learn::LearnError>); }
    fn scores<Implementor: This>(a0: &Implementor, a1: quorate_client::learn::learner::Model<'_>, a2: &quorate_client::learn::data::Dataset) { is!(<Implementor as This>::scores(a0, a1, a2), Result<Vec<Vec<f64>>, quorate_client::learn::LearnError>); }
    fn xgboost_features<Implementor: This>(a0: &Implementor, a1: &quorate_client::learn::data::Dataset) { is!(<Implementor as This>::xgboost_features(a0, a1), Result<(Vec<String>, Vec<f32>), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::learner::Model as This;
    fn shape<'a>(value: &This<'a>) { match value { This { code, state } => { is!(code, &&'a quorate_crypto::fixed::FixedPoint); is!(state, &&'a quorate_protocols::model::ModelState); } } }
};
const _: () = { use quorate_client::learn::learner::RoundInput as This;
    fn shape<'a>(value: &This<'a>) { match value { This { model, data, party, round } => { is!(model, &quorate_client::learn::learner::Model<'a>); is!(data, &&'a quorate_client::learn::data::Dataset); is!(party, &&'a str); is!(round, &u32); } } }
};
const _: () = { use quorate_client::learn::learner::STATISTICS as This;
    fn constant() { is!(&This, &quorate_client::learn::learner::JobPreset); }
};
const _: () = { use quorate_client::learn::learner::TrainingRequest as This;
    fn shape(value: &This) { match value { This { parties, of_all, rounds, by } => { is!(parties, &u32); is!(of_all, &bool); is!(rounds, &Option<u32>); is!(by, &Vec<Vec<String>>); } } }
};
const _: () = { use quorate_client::learn::learner::USUAL as This;
    fn constant() { is!(&This, &&[quorate_client::learn::learner::JobPreset]); }
};
const _: () = { use quorate_client::learn::learner::contribute as This;
    fn contribute(a0: &mut Option<Box<dyn quorate_client::learn::learner::Learner>>, a1: &quorate_protocols::workload::Workload, a2: &quorate_client::learn::learner::RoundInput<'_>) { is!(This(a0, a1, a2), Result<(u64, Vec<i64>), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::local_trees::LocalTrees as This;
    fn explain(a0: &This, a1: &quorate_client::learn::data::Dataset) { is!(<This>::explain(a0, a1), Result<Vec<Vec<f64>>, quorate_client::learn::LearnError>); }
    fn features(a0: &This) { is!(<This>::features(a0), Vec<String>); }
    fn score(a0: &This, a1: &quorate_client::learn::data::Dataset) { is!(<This>::score(a0, a1), Result<Vec<f64>, quorate_client::learn::LearnError>); }
    fn to_xgboost(a0: &This) { is!(<This>::to_xgboost(a0), Result<serde_json::Value, quorate_client::learn::LearnError>); }
    fn train(a0: quorate_protocols::workload::Schema, a1: Option<quorate_protocols::workload::RealTarget>, a2: &quorate_client::learn::data::Dataset) { is!(<This>::train(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::local_trees::xgboost_features as This;
    fn xgboost_features(a0: &[quorate_protocols::workload::Column]) { is!(This(a0), Vec<String>); }
};
const _: () = { use quorate_client::learn::metrics::Fit as This;
    fn shape(value: &This) { match value { This { accuracy, macro_f1 } => { is!(accuracy, &f64); is!(macro_f1, &f64); } } }
};
const _: () = { use quorate_client::learn::metrics::Metrics as This;
    fn shape(value: &This) { match value { This { auc, accuracy, log_loss } => { is!(auc, &f64); is!(accuracy, &f64); is!(log_loss, &f64); } } }
};
const _: () = { use quorate_client::learn::metrics::auc as This;
    fn auc(a0: &[f64], a1: &[bool]) { is!(This(a0, a1), f64); }
};
const _: () = { use quorate_client::learn::metrics::average_precision as This;
    fn average_precision(a0: &[f64], a1: &[bool]) { is!(This(a0, a1), f64); }
};
const _: () = { use quorate_client::learn::metrics::evaluate as This;
    fn evaluate(a0: &quorate_protocols::workload::TrainSpec, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2, a3), Result<quorate_client::learn::metrics::Metrics, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::metrics::fit as This;
    fn fit(a0: &[u32], a1: &[u32], a2: usize) { is!(This(a0, a1, a2), quorate_client::learn::metrics::Fit); }
};
const _: () = { use quorate_client::learn::metrics::judge as This;
    fn judge(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2, a3), Result<quorate_client::learn::metrics::Metrics, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::metrics::macro_auc as This;
    fn macro_auc(a0: &[Vec<f64>], a1: &[usize]) { is!(This(a0, a1), f64); }
};
const _: () = { use quorate_client::learn::metrics::predict as This;
    fn predict(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2, a3), Result<Vec<u32>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::metrics::score as This;
    fn score(a0: &quorate_client::learn::model::Net, a1: &quorate_client::learn::features::Design, a2: &[f64]) { is!(This(a0, a1, a2), quorate_client::learn::metrics::Metrics); }
};
const _: () = { use quorate_client::learn::model::LossFunction as This;
    fn shape(value: &This) { match value { This::Log {} => {} This::Hinge {} => {} } }
};
const _: () = { use quorate_client::learn::model::Net as This;
    fn add_gradient(a0: &This, a1: &[f64], a2: &quorate_client::learn::features::DesignRow<'_>, a3: &mut quorate_client::learn::model::RowScratch, a4: &mut [f64]) { is!(<This>::add_gradient(a0, a1, a2, a3, a4), f64); }
    fn leanings(a0: &This, a1: &[f64]) { is!(<This>::leanings(a0, a1), Vec<f64>); }
    fn loss(a0: &This, a1: &[f64], a2: &quorate_client::learn::features::DesignRow<'_>, a3: &mut quorate_client::learn::model::RowScratch) { is!(<This>::loss(a0, a1, a2, a3), f64); }
    fn new(a0: &quorate_protocols::workload::TrainSpec) { is!(<This>::new(a0), This); }
    fn params(a0: &This) { is!(<This>::params(a0), usize); }
    fn penalised(a0: &This, a1: impl FnMut(usize)) { is!(<This>::penalised(a0, a1), ()); }
    fn scores<'s>(a0: &This, a1: &[f64], a2: &quorate_client::learn::features::DesignRow<'_>, a3: &'s mut quorate_client::learn::model::RowScratch) { is!(<This>::scores(a0, a1, a2, a3), &'s [f64]); }
    fn scratch(a0: &This) { is!(<This>::scratch(a0), quorate_client::learn::model::RowScratch); }
    fn shape(value: &This) { match value { This { features, outputs, hidden, l2, loss } => { is!(features, &usize); is!(outputs, &usize); is!(hidden, &usize); is!(l2, &f64); is!(loss, &quorate_client::learn::model::LossFunction); } } }
};
const _: () = { use quorate_client::learn::model::ROW_LOSS as This;
    fn constant() { is!(&This, &quorate_crypto::fixed::FixedPoint); }
};
const _: () = { use quorate_client::learn::model::RowScratch as This;
    fn hidden(a0: &This) { is!(<This>::hidden(a0), &[f64]); }
};
const _: () = { use quorate_client::learn::model::decode as This;
    fn decode(a0: &quorate_client::learn::model::Net, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState) { is!(This(a0, a1, a2), Result<Vec<f64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::model::encode as This;
    fn encode(a0: &quorate_crypto::fixed::FixedPoint, a1: f64) { is!(This(a0, a1), Option<i64>); }
};
const _: () = { use quorate_client::learn::model::probabilities as This;
    fn probabilities(a0: &[f64]) { is!(This(a0), Vec<f64>); }
};
const _: () = { use quorate_client::learn::model_document::ModelDocument as This;
    fn add_status(a0: &mut This, a1: &quorate_client::api::JobStatus, a2: quorate_client::api::JobCompanions) { is!(<This>::add_status(a0, a1, a2), ()); }
    fn describe_absent_parties(a0: &This) { is!(<This>::describe_absent_parties(a0), Option<String>); }
    fn describe_discarded_trees(a0: &This) { is!(<This>::describe_discarded_trees(a0), Option<String>); }
    fn describe_earlier_tables(a0: &This) { is!(<This>::describe_earlier_tables(a0), Option<String>); }
    fn document(a0: &This, a1: Option<&quorate_protocols::payload::OpenedSum>) { is!(<This>::document(a0, a1), Result<serde_json::Map<String, serde_json::Value>, quorate_client::learn::LearnError>); }
    fn evaluation(a0: &This) { is!(<This>::evaluation(a0), Option<&quorate_client::api::Evaluation>); }
    fn lines(a0: &This) { is!(<This>::lines(a0), Result<Vec<String>, quorate_client::learn::LearnError>); }
    fn list_notes(a0: &This) { let _: &dyn Iterator<Item = String> = &<This>::list_notes(a0); }
    fn new(a0: quorate_client::learn::model_file::ModelFile, a1: &quorate_protocols::job::Manifest) { is!(<This>::new(a0, a1), This); }
    fn read(a0: &std::path::Path) { is!(<This>::read(a0), Result<This, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { file, provenance } => { is!(file, &quorate_client::learn::model_file::ModelFile); is!(provenance, &quorate_client::learn::model_document::Provenance); } } }
};
const _: () = { use quorate_client::learn::model_document::ModelOrigin as This;
    fn shape(value: &This) { match value { This { rounds, trees, model } => { is!(rounds, &u32); is!(trees, &usize); is!(model, &Option<quorate_client::api::EarlierModel>); } } }
};
const _: () = { use quorate_client::learn::model_document::Provenance as This;
    fn shape(value: &This) { match value { This { origin, earlier_tables, absent_parties, bound_proved, .. } => { is!(origin, &Option<quorate_client::learn::model_document::ModelOrigin>); is!(earlier_tables, &Vec<quorate_protocols::ids::Name>); is!(absent_parties, &Vec<quorate_protocols::ids::Name>); is!(bound_proved, &Option<bool>); } } }
};
const _: () = { use quorate_client::learn::model_file::FORMAT as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_client::learn::model_file::ModelFile as This;
    fn document(a0: &This, a1: Option<&quorate_protocols::payload::OpenedSum>) { is!(<This>::document(a0, a1), Result<serde_json::Map<String, serde_json::Value>, quorate_client::learn::LearnError>); }
    fn evaluation(a0: &This) { is!(<This>::evaluation(a0), Option<&quorate_client::api::Evaluation>); }
    fn export(a0: &This, a1: quorate_client::learn::export::ExportFormat) { is!(<This>::export(a0, a1), Result<quorate_client::learn::export::ExportedModel, quorate_client::learn::LearnError>); }
    fn hash(a0: &This) { is!(<This>::hash(a0), quorate_crypto::merkle::Hash); }
    fn importance(a0: &This) { is!(<This>::importance(a0), Result<Vec<(String, f64)>, quorate_client::learn::LearnError>); }
    fn is_state_plain(a0: &This) { is!(<This>::is_state_plain(a0), bool); }
    fn lines(a0: &This) { is!(<This>::lines(a0), Result<Vec<String>, quorate_client::learn::LearnError>); }
    fn new(a0: &quorate_protocols::job::Manifest, a1: quorate_protocols::model::ModelState, a2: Vec<quorate_client::learn::model_file::OpenedRound>) { is!(<This>::new(a0, a1, a2), This); }
    fn read(a0: &std::path::Path) { is!(<This>::read(a0), Result<This, quorate_client::learn::LearnError>); }
    fn schema(a0: &This) { is!(<This>::schema(a0), Result<&quorate_protocols::workload::Schema, quorate_client::learn::LearnError>); }
    fn scores(a0: &This, a1: &quorate_client::learn::data::Dataset) { is!(<This>::scores(a0, a1), Result<Vec<Vec<f64>>, quorate_client::learn::LearnError>); }
    fn scoring_hash(a0: &This) { is!(<This>::scoring_hash(a0), quorate_crypto::merkle::Hash); }
    fn shape(value: &This) { match value { This { format, job, title, workload, code, state, history, authorities, held_out, noise } => { is!(format, &u16); is!(job, &quorate_protocols::json::Hex32); is!(title, &String); is!(workload, &quorate_protocols::workload::Workload); is!(code, &quorate_crypto::fixed::FixedPoint); is!(state, &quorate_protocols::model::ModelState); is!(history, &Vec<quorate_client::learn::model_file::OpenedRound>); is!(authorities, &Vec<quorate_protocols::ids::Name>); is!(held_out, &Vec<quorate_client::api::Evaluation>); is!(noise, &Option<quorate_protocols::policy::NoiseSpec>); } } }
    fn xgboost_features(a0: &This, a1: &quorate_client::learn::data::Dataset) { is!(<This>::xgboost_features(a0, a1), Result<(Vec<String>, Vec<f32>), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::model_file::OpenedRound as This;
    fn shape(value: &This) { match value { This { round, attempt, members } => { is!(round, &u32); is!(attempt, &u16); is!(members, &Vec<quorate_protocols::ids::Name>); } } }
};
const _: () = { use quorate_client::learn::model_file::leanings as This;
    fn leanings(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2, a3), Result<Vec<Vec<f64>>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::newton::sums as This;
    fn sums(a0: &quorate_protocols::workload::TrainSpec, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2, a3), Result<Vec<i64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::plaintext_reference::FrozenSet as This;
    fn shape(value: &This) { match value { This { round, attempt, members } => { is!(round, &u32); is!(attempt, &u32); is!(members, &Vec<String>); } } }
};
const _: () = { use quorate_client::learn::plaintext_reference::alone as This;
    fn alone(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2), Result<quorate_protocols::model::ModelState, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::plaintext_reference::plain_sum as This;
    fn plain_sum(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::plaintext_reference::FrozenSet, a4: &std::collections::BTreeMap<String, quorate_client::learn::data::Dataset>) { is!(This(a0, a1, a2, a3, a4), Result<quorate_protocols::payload::OpenedSum, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::plaintext_reference::replay as This;
    fn replay(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_crypto::merkle::Hash, a3: &[quorate_client::learn::plaintext_reference::FrozenSet], a4: &std::collections::BTreeMap<String, quorate_client::learn::data::Dataset>) { is!(This(a0, a1, a2, a3, a4), Result<quorate_protocols::model::ModelState, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::plaintext_reference::replay_sealed as This;
    fn replay_sealed(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &std::collections::BTreeMap<String, quorate_client::learn::data::Dataset>) { is!(This(a0, a1, a2, a3), Result<quorate_protocols::model::ModelState, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::pooled::POOLED_L2 as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_client::learn::pooled::export_model_json as This;
    fn export_model_json(a0: &quorate_protocols::model::ModelState, a1: &quorate_protocols::workload::TrainSpec, a2: &quorate_crypto::fixed::FixedPoint) { is!(This(a0, a1, a2), Result<serde_json::Value, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::pooled::pooled_logistic as This;
    fn pooled_logistic(a0: &quorate_protocols::workload::Schema, a1: &quorate_client::learn::data::Dataset, a2: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2), Result<quorate_client::learn::metrics::Metrics, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::portfolio::NAME as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_client::learn::portfolio::ROWS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::learn::portfolio::TARGET as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_client::learn::portfolio::generate as This;
    fn generate(a0: u64, a1: usize) { is!(This(a0, a1), String); }
};
const _: () = { use quorate_client::learn::portfolio::is_older as This;
    fn is_older(a0: &str) { is!(This(a0), bool); }
};
const _: () = { use quorate_client::learn::positive::PositiveClass as This;
    fn shape(value: &This) { match value { This { class, other, is_default } => { is!(class, &String); is!(other, &String); is!(is_default, &bool); } } }
};
const _: () = { use quorate_client::learn::positive::choose_positive as This;
    fn choose_positive(a0: &mut [String], a1: Option<&str>, a2: &[usize]) { is!(This(a0, a1, a2), Result<Option<quorate_client::learn::positive::PositiveClass>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::progress::observe as This;
    fn observe<T>(a0: impl FnMut(usize, usize) + 'static, a1: impl FnOnce() -> T) { is!(This::<T>(a0, a1), T); }
};
const _: () = { use quorate_client::learn::reasons::Reasons as This;
    fn describe_with_values(a0: &This, a1: usize, a2: usize, a3: &quorate_client::table::Table, a4: usize) { is!(<This>::describe_with_values(a0, a1, a2, a3, a4), String); }
    fn new(a0: &quorate_client::learn::model_file::ModelFile, a1: &quorate_client::learn::data::Dataset) { is!(<This>::new(a0, a1), Result<This, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { features, rows } => { is!(features, &Vec<String>); is!(rows, &Vec<Vec<f64>>); } } }
    fn text(a0: &This, a1: usize, a2: usize) { is!(<This>::text(a0, a1, a2), String); }
};
const _: () = { use quorate_client::learn::row_limit::RowCut as This;
    fn shape(value: &This) { match value { This::No {} => {} This::Possible {} => {} This::Likely {} => {} } }
};
const _: () = { use quorate_client::learn::row_limit::RowLimit as This;
    fn notice(a0: &This) { is!(<This>::notice(a0), Option<String>); }
    fn of_result(a0: &quorate_client::learn::model_file::ModelFile, a1: u64) { is!(<This>::of_result(a0, a1), Option<This>); }
    fn shape(value: &This) { match value { This { max_rows, sampled_rows, cut, .. } => { is!(max_rows, &u64); is!(sampled_rows, &Option<u64>); is!(cut, &quorate_client::learn::row_limit::RowCut); } } }
};
const _: () = { use quorate_client::learn::row_limit::with_max_rows as This;
    fn with_max_rows(a0: &quorate_protocols::workload::Workload, a1: u32, a2: u64) { is!(This(a0, a1, a2), Result<quorate_protocols::workload::Workload, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::split::PartySplit as This;
    fn named(a0: &str) { is!(<This>::named(a0), This); }
    fn shape(value: &This) { match value { This::Even {} => {} This::Dominant { 0: f0 } => { is!(f0, &u32); } This::Bands { 0: f0 } => { is!(f0, &String); } } }
};
const _: () = { use quorate_client::learn::split::hold_out as This;
    fn hold_out(a0: &quorate_client::table::Table, a1: u32) { is!(This(a0, a1), Result<(Vec<usize>, Vec<usize>), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::split::share_out as This;
    fn share_out(a0: &quorate_client::table::Table, a1: &[usize], a2: usize, a3: &quorate_client::learn::split::PartySplit) { is!(This(a0, a1, a2, a3), Result<Vec<Vec<usize>>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::stats::CategoryStats as This;
    fn shape(value: &This) { match value { This { name, counts } => { is!(name, &String); is!(counts, &Vec<(String, u64)>); } } }
};
const _: () = { use quorate_client::learn::stats::GroupStats as This;
    fn shape(value: &This) { match value { This { columns, counts } => { is!(columns, &Vec<String>); is!(counts, &Vec<(Vec<String>, u64)>); } } }
};
const _: () = { use quorate_client::learn::stats::NumberStats as This;
    fn quantile(a0: &This, a1: f64) { is!(<This>::quantile(a0, a1), Option<f64>); }
    fn shape(value: &This) { match value { This { name, rows, mean, std, histogram } => { is!(name, &String); is!(rows, &u64); is!(mean, &f64); is!(std, &f64); is!(histogram, &Vec<(f64, u64)>); } } }
};
const _: () = { use quorate_client::learn::stats::Statistics as This;
    fn new(a0: &quorate_protocols::workload::StatsSpec, a1: &[i64]) { is!(<This>::new(a0, a1), Result<This, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { rows, numbers, correlations, categories, groups } => { is!(rows, &u64); is!(numbers, &Vec<quorate_client::learn::stats::NumberStats>); is!(correlations, &Vec<Vec<Option<f64>>>); is!(categories, &Vec<quorate_client::learn::stats::CategoryStats>); is!(groups, &Vec<quorate_client::learn::stats::GroupStats>); } } }
};
const _: () = { use quorate_client::learn::stats::sums as This;
    fn sums(a0: &quorate_protocols::workload::StatsSpec, a1: &quorate_client::learn::data::Dataset) { is!(This(a0, a1), Result<Vec<i64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::steps::step_contribution as This;
    fn step_contribution(a0: (&quorate_protocols::workload::TrainSpec, &quorate_protocols::workload::StepSpec), a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset, a4: &str, a5: u32) { is!(This(a0, a1, a2, a3, a4, a5), Result<(u64, Vec<i64>), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::sweep::Draws as This;
    fn shape<'a>(value: &This<'a>) { match value { This::Aggregate { 0: f0 } => { is!(f0, &u64); } This::Shares { 0: f0 } => { is!(f0, &&'a [u8]); } } }
};
const _: () = { use quorate_client::learn::sweep::EPSILONS as This;
    fn constant() { is!(&This, &[f64; 7]); }
};
const _: () = { use quorate_client::learn::sweep::NoiseRegime as This;
    fn ALL() { is!(&<This>::ALL, &[This; 5]); }
    fn shape(value: &This) { match value { This::NoPrivacy {} => {} This::Central {} => {} This::Hybrid {} => {} This::Local {} => {} This::Alone {} => {} } }
};
const _: () = { use quorate_client::learn::sweep::PARTIES as This;
    fn constant() { is!(&This, &[usize; 5]); }
};
const _: () = { use quorate_client::learn::sweep::Setting as This;
    fn cell(a0: &This<'_>, a1: quorate_client::learn::sweep::NoiseRegime, a2: u64) { is!(<This<'_>>::cell(a0, a1, a2), Result<quorate_client::learn::sweep::SweepCell, quorate_client::learn::LearnError>); }
    fn fit(a0: &This<'_>, a1: &quorate_protocols::model::ModelState) { is!(<This<'_>>::fit(a0, a1), Result<quorate_client::learn::metrics::Fit, quorate_client::learn::LearnError>); }
    fn noise(a0: &This<'_>, a1: quorate_protocols::ids::Name) { is!(<This<'_>>::noise(a0, a1), quorate_protocols::policy::NoiseSpec); }
    fn shape<'a>(value: &This<'a>) { match value { This { workload, code, job, parties, test, epsilon, delta, colluders, quorum } => { is!(workload, &&'a quorate_protocols::workload::Workload); is!(code, &quorate_crypto::fixed::FixedPoint); is!(job, &quorate_crypto::merkle::Hash); is!(parties, &&'a [(quorate_protocols::ids::Name, quorate_client::learn::data::Dataset)]); is!(test, &&'a quorate_client::learn::data::Dataset); is!(epsilon, &f64); is!(delta, &f64); is!(colluders, &u32); is!(quorum, &u32); } } }
    fn shares(a0: &This<'_>) { is!(<This<'_>>::shares(a0), u32); }
    fn train(a0: &This<'_>, a1: quorate_client::learn::sweep::NoiseRegime, a2: quorate_client::learn::sweep::Draws<'_>, a3: impl FnMut(u32, &quorate_protocols::payload::OpenedSum)) { is!(<This<'_>>::train(a0, a1, a2, a3), Result<quorate_protocols::model::ModelState, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::sweep::SweepCell as This;
    fn shape(value: &This) { match value { This { regime, parties, epsilon, seed, fit, simulated } => { is!(regime, &quorate_client::learn::sweep::NoiseRegime); is!(parties, &usize); is!(epsilon, &f64); is!(seed, &u64); is!(fit, &quorate_client::learn::metrics::Fit); is!(simulated, &bool); } } }
};
const _: () = { use quorate_client::learn::sweep::by_epsilon as This;
    fn by_epsilon(a0: &quorate_client::learn::sweep::Setting<'_>, a1: &[f64], a2: u64) { is!(This(a0, a1, a2), Result<Vec<quorate_client::learn::sweep::SweepCell>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::sweep::by_parties as This;
    fn by_parties(a0: &quorate_client::learn::sweep::Setting<'_>, a1: (&quorate_client::table::Table, &[usize]), a2: &[usize], a3: u64) { is!(This(a0, a1, a2, a3), Result<Vec<quorate_client::learn::sweep::SweepCell>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::sweep::party_name as This;
    fn party_name(a0: usize) { is!(This(a0), String); }
};
const _: () = { use quorate_client::learn::sweep::shared_evenly as This;
    fn shared_evenly(a0: &quorate_protocols::workload::Workload, a1: &quorate_client::table::Table, a2: &[usize], a3: usize) { is!(This(a0, a1, a2, a3), Result<Vec<(quorate_protocols::ids::Name, quorate_client::learn::data::Dataset)>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::sweep::spread as This;
    fn spread(a0: &[f64]) { is!(This(a0), (f64, f64)); }
};
const _: () = { use quorate_client::learn::threshold::AlertChoice as This;
    fn find_threshold(a0: This, a1: Option<&quorate_client::api::Evaluation>) { is!(<This>::find_threshold(a0, a1), Result<quorate_client::learn::threshold::AlertThreshold, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This::Score { 0: f0 } => { is!(f0, &f64); } This::Precision { 0: f0 } => { is!(f0, &f64); } This::Count { 0: f0 } => { is!(f0, &u64); } This::Share { 0: f0 } => { is!(f0, &f64); } } }
};
const _: () = { use quorate_client::learn::threshold::AlertThreshold as This;
    fn precision_interval(a0: &This) { is!(<This>::precision_interval(a0), [f64; 2]); }
    fn shape(value: &This) { match value { This { probability, rows, precision, recall, is_between } => { is!(probability, &f64); is!(rows, &u64); is!(precision, &f64); is!(recall, &f64); is!(is_between, &bool); } } }
};
const _: () = { use quorate_client::learn::train::LocalUpdate as This;
    fn into_body(a0: This) { is!(<This>::into_body(a0), Vec<i64>); }
    fn shape(value: &This) { match value { This { rows, loss_sum, params } => { is!(rows, &u64); is!(loss_sum, &i64); is!(params, &Vec<i64>); } } }
};
const _: () = { use quorate_client::learn::train::Proximal as This;
    fn shape<'a>(value: &This<'a>) { match value { This { anchor, mu } => { is!(anchor, &&'a [f64]); is!(mu, &f64); } } }
};
const _: () = { use quorate_client::learn::train::contribution as This;
    fn contribution(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset, a4: &str, a5: u32) { is!(This(a0, a1, a2, a3, a4, a5), Result<(u64, Vec<i64>), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::train::fair::counts as This;
    fn counts(a0: &quorate_protocols::workload::FairSpec, a1: &quorate_client::learn::data::Dataset) { is!(This(a0, a1), Result<Vec<i64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::train::mean_loss as This;
    fn mean_loss(a0: &quorate_client::learn::model::Net, a1: &quorate_client::learn::features::Design, a2: &[f64]) { is!(This(a0, a1, a2), f64); }
};
const _: () = { use quorate_client::learn::train::minimise as This;
    fn minimise(a0: &quorate_client::learn::model::Net, a1: &quorate_client::learn::features::Design, a2: &quorate_client::learn::train::Proximal<'_>, a3: u32, a4: f64, a5: f64) { is!(This(a0, a1, a2, a3, a4, a5), Vec<f64>); }
};
const _: () = { use quorate_client::learn::train::most_rows as This;
    fn most_rows(a0: u32) { is!(This(a0), u64); }
};
const _: () = { use quorate_client::learn::train::poisoned::CheckLimit as This;
    fn shape(value: &This) { match value { This::TooFewRows { classes } => { is!(classes, &Vec<String>); } This::UncertainLabels { classes } => { is!(classes, &Vec<String>); } This::UncertainPattern { columns } => { is!(columns, &Vec<String>); } This::TooManyTriggers {} => {} This::ContradictsModel { auc } => { is!(auc, &f64); } _other => {} } }
};
const _: () = { use quorate_client::learn::train::poisoned::RelabelledRow as This;
    fn shape(value: &This) { match value { This { row, class, example, .. } => { is!(row, &usize); is!(class, &String); is!(example, &usize); } } }
};
const _: () = { use quorate_client::learn::train::poisoned::RepairMethod as This;
    fn shape(value: &This) { match value { This::Relabel {} => {} This::Drop {} => {} } }
};
const _: () = { use quorate_client::learn::train::poisoned::RowCheck as This;
    fn shape(value: &This) { match value { This { rows, verdict, suspicious, limits, least_share, .. } => { is!(rows, &usize); is!(verdict, &quorate_client::learn::train::poisoned::RowVerdict); is!(suspicious, &Vec<quorate_client::learn::train::poisoned::Suspicion>); is!(limits, &Vec<quorate_client::learn::train::poisoned::CheckLimit>); is!(least_share, &Option<f64>); } } }
};
const _: () = { use quorate_client::learn::train::poisoned::RowRepair as This;
    fn shape(value: &This) { match value { This { relabelled, dropped, .. } => { is!(relabelled, &Vec<quorate_client::learn::train::poisoned::RelabelledRow>); is!(dropped, &Vec<usize>); } } }
};
const _: () = { use quorate_client::learn::train::poisoned::RowVerdict as This;
    fn shape(value: &This) { match value { This::Suspicious {} => {} This::Inconclusive {} => {} This::NothingFound {} => {} _other => {} } }
};
const _: () = { use quorate_client::learn::train::poisoned::Suspicion as This;
    fn shape(value: &This) { match value { This { class, like, columns, rows, of } => { is!(class, &String); is!(like, &Option<String>); is!(columns, &Vec<String>); is!(rows, &Vec<usize>); is!(of, &usize); } } }
};
const _: () = { use quorate_client::learn::train::poisoned::check_rows as This;
    fn check_rows(a0: &quorate_client::learn::model_file::ModelFile, a1: &quorate_client::learn::data::Dataset) { is!(This(a0, a1), Result<quorate_client::learn::train::poisoned::RowCheck, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::train::poisoned::plan_repair as This;
    fn plan_repair(a0: &quorate_protocols::workload::Schema, a1: &quorate_client::learn::data::Dataset, a2: &[quorate_client::learn::train::poisoned::Suspicion], a3: quorate_client::learn::train::poisoned::RepairMethod) { is!(This(a0, a1, a2, a3), Result<quorate_client::learn::train::poisoned::RowRepair, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::train::poisoned::suspicious as This;
    fn suspicious(a0: &quorate_client::learn::model_file::ModelFile, a1: &quorate_client::learn::data::Dataset) { is!(This(a0, a1), Result<Vec<quorate_client::learn::train::poisoned::Suspicion>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::train::train_local as This;
    fn train_local(a0: &quorate_protocols::workload::TrainSpec, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState, a3: &quorate_client::learn::data::Dataset, a4: &str, a5: u32) { is!(This(a0, a1, a2, a3, a4, a5), Result<quorate_client::learn::train::LocalUpdate, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::train::unlearn::NoisyRetraining as This;
    fn EPSILON() { is!(&<This>::EPSILON, &f64); }
    fn into_job(a0: This, a1: &str, a2: u32, a3: quorate_protocols::ids::Name) { is!(<This>::into_job(a0, a1, a2, a3), quorate_client::JobSpec); }
    fn new(a0: &quorate_protocols::workload::Workload) { is!(<This>::new(a0), Option<This>); }
    fn outweighs_noise(a0: &This, a1: u32) { is!(<This>::outweighs_noise(a0, a1), bool); }
};
const _: () = { use quorate_client::learn::train::unlearn::Taught as This;
    fn shape<'a>(value: &This<'a>) { match value { This { round, before, after, rows } => { is!(round, &u32); is!(before, &&'a quorate_protocols::model::ModelState); is!(after, &&'a quorate_protocols::model::ModelState); is!(rows, &u64); } } }
};
const _: () = { use quorate_client::learn::train::unlearn::Unlearned as This;
    fn shape(value: &This) { match value { This { state, losses, hidden } => { is!(state, &quorate_protocols::model::ModelState); is!(losses, &[f64; 2]); is!(hidden, &f64); } } }
};
const _: () = { use quorate_client::learn::train::unlearn::unlearned as This;
    fn unlearned(a0: (&quorate_protocols::workload::Workload, &quorate_crypto::fixed::FixedPoint), a1: quorate_client::learn::train::unlearn::Taught<'_>, a2: (&str, &quorate_client::learn::data::Dataset), a3: Option<(f64, [u8; 32])>) { is!(This(a0, a1, a2, a3), Result<quorate_client::learn::train::unlearn::Unlearned, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::learn::tune::Tried as This;
    fn shape(value: &This) { match value { This { setting, loss, worst } => { is!(setting, &std::collections::BTreeMap<quorate_protocols::workload::TuneKey, f64>); is!(loss, &f64); is!(worst, &f64); } } }
};
const _: () = { use quorate_client::learn::tune::Tuning as This;
    fn new(a0: &quorate_protocols::workload::TuneSpec, a1: &[i64]) { is!(<This>::new(a0, a1), Result<This, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { rows, tried, best, expected } => { is!(rows, &u64); is!(tried, &Vec<quorate_client::learn::tune::Tried>); is!(best, &std::collections::BTreeMap<quorate_protocols::workload::TuneKey, f64>); is!(expected, &f64); } } }
};
const _: () = { use quorate_client::learn::tune::losses as This;
    fn losses(a0: &quorate_protocols::workload::TuneSpec, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_client::learn::data::Dataset) { is!(This(a0, a1, a2), Result<Vec<i64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::machine::Recorder as This;
    fn commit<S: Sync, W: Sync>(a0: &This<'_>, a1: &[quorate_protocols::machine::Output<S, W>], a2: quorate_client::store::Batch) { is!(output(<This<'_>>::commit::<S, W>(a0, a1, a2)), Result<(), quorate_client::accountant::BudgetError>); }
    fn log<S, W>(a0: &This<'_>, a1: &[quorate_protocols::machine::Output<S, W>]) { is!(output(<This<'_>>::log::<S, W>(a0, a1)), Result<(), quorate_client::store::StoreError>); }
    fn shape<'a>(value: &This<'a>) { match value { This { store, ledgers, actor, job } => { is!(store, &&'a quorate_client::store::Store); is!(ledgers, &&'a quorate_client::accountant::Accountant); is!(actor, &&'a str); is!(job, &&'a str); } } }
};
const _: () = { use quorate_client::machine::StoredVersion as This;
    fn commit<M: quorate_protocols::stored::Stored, S: Sync, W: Sync>(a0: &mut This, a1: quorate_client::machine::Recorder<'_>, a2: &str, a3: &mut M, a4: &[quorate_protocols::machine::Output<S, W>], a5: quorate_client::store::Batch) { is!(output(<This>::commit::<M, S, W>(a0, a1, a2, a3, a4, a5)), Result<(), quorate_client::accountant::BudgetError>); }
    fn loaded(a0: u64, a1: &[u8]) { is!(<This>::loaded(a0, a1), This); }
    fn version(a0: &This) { is!(<This>::version(a0), u64); }
};
const _: () = { use quorate_client::machine::in_context as This;
    fn in_context<T>(a0: &quorate_crypto::keys::Identity, a1: impl FnOnce(&mut quorate_protocols::machine::Context<'_>) -> T) { is!(This::<T>(a0, a1), T); }
};
const _: () = { use quorate_client::machine::rejected as This;
    fn rejected<S, W>(a0: &[quorate_protocols::machine::Output<S, W>]) { is!(This::<S, W>(a0), Option<&quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_client::numbers::VectorDigest as This;
    fn are_zeros(a0: This, a1: u64) { is!(<This>::are_zeros(a0, a1), bool); }
    fn of(a0: &quorate_client::values::VectorValues<'_>) { is!(<This>::of(a0), This); }
};
const _: () = { use quorate_client::numbers::plaintext_root as This;
    fn plaintext_root(a0: &[u8]) { is!(This(a0), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_client::pace::Left as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &std::time::Duration); } } }
};
const _: () = { use quorate_client::pace::Pace as This;
    fn look(a0: &mut This, a1: u64, a2: u32, a3: u32) { is!(<This>::look(a0, a1, a2, a3), Option<quorate_client::pace::Left>); }
};
const _: () = { use quorate_client::party::DEFAULT_DATA_SET as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_client::party::DataSource as This;
    fn has_columns(a0: This, a1: &quorate_protocols::ids::Name, a2: &quorate_protocols::job::Manifest) { is!(output(<This>::has_columns(a0, a1, a2)), anyhow::Result<()>); }
    fn read(a0: This, a1: &quorate_protocols::ids::Name, a2: &quorate_protocols::job::Manifest) { is!(output(<This>::read(a0, a1, a2)), anyhow::Result<(quorate_client::party::PartyData, Vec<quorate_client::PartyEvent>)>); }
    fn shape(value: &This) { match value { This { origin, options, own, most_lost, weight, score } => { is!(origin, &quorate_client::table::TableOrigin); is!(options, &quorate_client::table::ReadOptions); is!(own, &quorate_client::table::OwnColumns); is!(most_lost, &f64); is!(weight, &u64); is!(score, &usize); } } }
};
const _: () = { use quorate_client::party::Events as This;
    fn alias(value: &(std::sync::Arc<dyn Fn(&quorate_client::PartyEvent) + Send + Sync>)) { is!(value, &This); }
};
const _: () = { use quorate_client::party::Finished as This;
    fn shape(value: &This) { match value { This { outcome, rounds, model } => { is!(outcome, &quorate_protocols::job::Outcome); is!(rounds, &u32); is!(model, &std::sync::Arc<quorate_protocols::model::ModelState>); } } }
};
const _: () = { use quorate_client::party::Mean as This;
    fn shape(value: &This) { match value { This { round, members, rows } => { is!(round, &u32); is!(members, &Vec<quorate_protocols::ids::Name>); is!(rows, &u64); } } }
};
const _: () = { use quorate_client::party::NetworkFinished as This;
    fn shape(value: &This) { match value { This { counts, scores, unscored, replay } => { is!(counts, &Vec<i64>); is!(scores, &Vec<(usize, f64)>); is!(unscored, &Vec<usize>); is!(replay, &Option<quorate_client::payments::replay::PaymentsReplay>); } } }
};
const _: () = { use quorate_client::party::NetworkTask as This;
    fn shape(value: &This) { match value { This { payments, score } => { is!(payments, &Vec<quorate_client::payments::record::Payment>); is!(score, &usize); } } }
};
const _: () = { use quorate_client::party::PartyData as This;
    fn shape(value: &This) { match value { This::Rounds { 0: f0 } => { is!(f0, &Box<quorate_client::CsvTrainer>); } This::Columns { 0: f0, 1: f1 } => { is!(f0, &Box<quorate_protocols::workload::VerticalSpec>); is!(f1, &quorate_client::table::Table); } This::Payments { 0: f0 } => { is!(f0, &quorate_client::party::PaymentsPart); } } }
};
const _: () = { use quorate_client::party::PaymentsFinished as This;
    fn shape(value: &This) { match value { This { outcome, network } => { is!(outcome, &quorate_protocols::job::Outcome); is!(network, &Option<quorate_client::party::NetworkFinished>); } } }
};
const _: () = { use quorate_client::party::PaymentsPart as This;
    fn shape(value: &This) { match value { This::Bank { 0: f0 } => { is!(f0, &quorate_client::payments::bank::AccountBook); } This::Network { 0: f0 } => { is!(f0, &quorate_client::party::NetworkTask); } } }
};
const _: () = { use quorate_client::party::Rounds as This;
    fn average<T: quorate_client::vectors::Real>(a0: &mut This, a1: &mut [T], a2: u64) { is!(output(<This>::average::<T>(a0, a1, a2)), Result<quorate_client::party::Mean, quorate_client::PartyError>); }
    fn finish(a0: This) { is!(output(<This>::finish(a0)), Result<quorate_client::party::Finished, quorate_client::PartyError>); }
    fn is_open(a0: &This) { is!(<This>::is_open(a0), bool); }
    fn latest_mean<T: quorate_client::vectors::Real>(a0: &This, a1: &mut [T]) { is!(output(<This>::latest_mean::<T>(a0, a1)), Result<Option<quorate_client::party::Mean>, quorate_client::PartyError>); }
    fn next_round(a0: &This) { is!(<This>::next_round(a0), u32); }
    fn set_layout(a0: &mut This, a1: quorate_client::values::VectorLayout) { is!(<This>::set_layout(a0, a1), ()); }
    fn sum<'a>(a0: &mut This, a1: impl Into<quorate_client::values::VectorValues<'a>>) { is!(output(<This>::sum(a0, a1)), Result<quorate_client::party::SumResult, quorate_client::PartyError>); }
};
const _: () = { use quorate_client::party::SumResult as This;
    fn shape(value: &This) { match value { This { round, members, values } => { is!(round, &u32); is!(members, &Vec<quorate_protocols::ids::Name>); is!(values, &Vec<i64>); } } }
};
const _: () = { use quorate_client::party::ThrottledMessage as This;
    fn over(a0: &mut This) { is!(<This>::over(a0), ()); }
    fn tells(a0: &mut This, a1: &str, a2: u64) { is!(<This>::tells(a0, a1, a2), bool); }
};
const _: () = { use quorate_client::party::VerticalFinished as This;
    fn scored(a0: &This, a1: &quorate_protocols::workload::VerticalSpec) { let _: &dyn Iterator<Item = (usize, Vec<f64>)> = &<This>::scored(a0, a1); }
    fn shape(value: &This) { match value { This { outcome, weights, rows, scores, batches, replay } => { is!(outcome, &quorate_protocols::job::Outcome); is!(weights, &quorate_protocols::fedv::linear::PartyWeights); is!(rows, &Vec<u32>); is!(scores, &std::collections::BTreeMap<u32, Vec<i64>>); is!(batches, &u64); is!(replay, &Option<quorate_client::vertical::replay::VerticalReplay>); } } }
};
const _: () = { use quorate_client::party::VerticalTreesFinished as This;
    fn reasons(a0: &This, a1: &quorate_client::table::Table) { is!(<This>::reasons(a0, a1), Result<quorate_client::vertical::trees::TreeReasons, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { outcome, manifest, part, scored, scores, others, .. } => { is!(outcome, &quorate_protocols::job::Outcome); is!(manifest, &std::sync::Arc<quorate_protocols::job::Manifest>); is!(part, &quorate_client::vertical::trees::TreePart); is!(scored, &Vec<usize>); is!(scores, &Vec<f64>); is!(others, &Vec<f64>); } } }
};
const _: () = { use quorate_client::party::read_bank_records as This;
    fn read_bank_records(a0: &std::path::Path) { is!(output(This(a0)), Result<quorate_protocols::tlog::verify::BankRecords, quorate_client::PartyError>); }
};
const _: () = { use quorate_client::party::read_log_policy as This;
    fn read_log_policy(a0: &std::path::Path, a1: &str, a2: bool) { is!(output(This(a0, a1, a2)), Result<String, quorate_client::PartyError>); }
};
const _: () = { use quorate_client::party::reads_first as This;
    fn reads_first(a0: &quorate_protocols::job::Manifest) { is!(This(a0), bool); }
};
const _: () = { use quorate_client::payments::PaymentsError as This;
    fn shape(value: &This) { match value { This::Setting { 0: f0 } => { is!(f0, &String); } This::Io { path, source } => { is!(path, &String); is!(source, &std::io::Error); } This::NotEmpty { 0: f0 } => { is!(f0, &String); } This::Csv { path, source } => { is!(path, &String); is!(source, &_); } This::Table { 0: f0 } => { is!(f0, &quorate_client::learn::LearnError); } This::Columns { path, found, expected } => { is!(path, &String); is!(found, &String); is!(expected, &String); } This::Value { path, line, value, what } => { is!(path, &String); is!(line, &u64); is!(value, &String); is!(what, &&'static str); } _other => {} } }
};
const _: () = { use quorate_client::payments::bank::AccountBook as This;
    fn beneficiary(a0: &This, a1: &str, a2: &str) { is!(<This>::beneficiary(a0, a1, a2), quorate_client::payments::bank::AccountFinding); }
    fn new(a0: &[quorate_client::payments::record::AccountRow]) { is!(<This>::new(a0), This); }
    fn ordering(a0: &This, a1: &str) { is!(<This>::ordering(a0, a1), quorate_client::payments::bank::AccountFinding); }
};
const _: () = { use quorate_client::payments::bank::AccountFinding as This;
    fn severity(a0: This) { is!(<This>::severity(a0), quorate_protocols::pv4fad::forest::Severity); }
    fn shape(value: &This) { match value { This::Known { flag, mismatch } => { is!(flag, &u8); is!(mismatch, &bool); } This::Unknown {} => {} } }
};
const _: () = { use quorate_client::payments::bank::HARD_FLAG as This;
    fn constant() { is!(&This, &u8); }
};
const _: () = { use quorate_client::payments::bank_name as This;
    fn bank_name(a0: &str) { is!(This(a0), Result<quorate_protocols::ids::Name, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_client::payments::boosted::scores as This;
    fn scores(a0: &quorate_client::payments::features::FeatureMatrix, a1: &[bool], a2: &[usize]) { is!(This(a0, a1, a2), Vec<f64>); }
};
const _: () = { use quorate_client::payments::civil::DAY_SECONDS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_client::payments::civil::date as This;
    fn date(a0: u64) { is!(This(a0), (u64, u64, u64)); }
};
const _: () = { use quorate_client::payments::civil::day_of as This;
    fn day_of(a0: u64, a1: u64, a2: u64) { is!(This(a0, a1, a2), Option<u64>); }
};
const _: () = { use quorate_client::payments::civil::format_date as This;
    fn format_date(a0: u64) { is!(This(a0), String); }
};
const _: () = { use quorate_client::payments::civil::format_time as This;
    fn format_time(a0: u64) { is!(This(a0), String); }
};
const _: () = { use quorate_client::payments::civil::parse_date as This;
    fn parse_date(a0: &str) { is!(This(a0), Option<u64>); }
};
const _: () = { use quorate_client::payments::civil::parse_time as This;
    fn parse_time(a0: &str) { is!(This(a0), Option<u64>); }
};
const _: () = { use quorate_client::payments::civil::weekday as This;
    fn weekday(a0: u64) { is!(This(a0), u64); }
};
const _: () = { use quorate_client::payments::features::FRACTION_BITS as This;
    fn constant() { is!(&This, &i32); }
};
const _: () = { use quorate_client::payments::features::FeatureMatrix as This;
    fn column(a0: &This, a1: usize) { let _: &dyn Iterator<Item = i32> = &<This>::column(a0, a1); }
    fn row(a0: &This, a1: usize) { is!(<This>::row(a0, a1), &[i32]); }
    fn rows(a0: &This) { is!(<This>::rows(a0), usize); }
    fn shape(value: &This) { match value { This { ranges, .. } => { is!(ranges, &Vec<quorate_protocols::pv4fad::forest::SplitRange>); } } }
    fn with(a0: &This, a1: quorate_protocols::pv4fad::forest::SplitRange, a2: &[i32]) { is!(<This>::with(a0, a1, a2), This); }
};
const _: () = { use quorate_client::payments::features::columns as This;
    fn columns(a0: &[quorate_client::payments::record::Payment], a1: std::ops::Range<u64>) { is!(This(a0, a1), quorate_client::payments::features::FeatureMatrix); }
};
const _: () = { use quorate_client::payments::features::fixed as This;
    fn fixed(a0: f64) { is!(This(a0), i32); }
};
const _: () = { use quorate_client::payments::generate::BANKS as This;
    fn constant() { is!(&This, &std::ops::RangeInclusive<u32>); }
};
const _: () = { use quorate_client::payments::generate::DAYS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_client::payments::generate::FIRST_DAY as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_client::payments::generate::MAX_ANOMALY_RATE as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_client::payments::generate::MAX_ROWS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_client::payments::generate::PaymentsSpec as This;
    fn accounts(a0: &This) { is!(<This>::accounts(a0), u64); }
    fn anomalies(a0: &This) { is!(<This>::anomalies(a0), [u64; _]); }
    fn check(a0: &This) { is!(<This>::check(a0), Result<(), quorate_client::payments::PaymentsError>); }
    fn shape(value: &This) { match value { This { rows, banks, seed, anomaly_rate } => { is!(rows, &u64); is!(banks, &u32); is!(seed, &u64); is!(anomaly_rate, &f64); } } }
};
const _: () = { use quorate_client::payments::generate::SyntheticPayments as This;
    fn banks(a0: &This) { let _: &dyn Iterator<Item = (String, Vec<quorate_client::payments::record::AccountRow>)> = &<This>::banks(a0); }
    fn days(a0: &This) { let _: &dyn Iterator<Item = Vec<(quorate_client::payments::record::Payment, Option<quorate_client::payments::record::Anomaly>)>> = &<This>::days(a0); }
    fn new(a0: quorate_client::payments::generate::PaymentsSpec) { is!(<This>::new(a0), Result<This, quorate_client::payments::PaymentsError>); }
    fn spec(a0: &This) { is!(<This>::spec(a0), &quorate_client::payments::generate::PaymentsSpec); }
};
const _: () = { use quorate_client::payments::generate::TRAINING_DAYS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_client::payments::generate::WrittenFiles as This;
    fn shape(value: &This) { match value { This { rows, banks, seed, accounts, anomalies, network, bank_tables, anomaly_types } => { is!(rows, &u64); is!(banks, &u32); is!(seed, &u64); is!(accounts, &u64); is!(anomalies, &u64); is!(network, &std::path::PathBuf); is!(bank_tables, &Vec<std::path::PathBuf>); is!(anomaly_types, &std::path::PathBuf); } } }
};
const _: () = { use quorate_client::payments::generate::write as This;
    fn write(a0: &quorate_client::payments::generate::PaymentsSpec, a1: &std::path::Path) { is!(This(a0, a1), Result<quorate_client::payments::generate::WrittenFiles, quorate_client::payments::PaymentsError>); }
};
const _: () = { use quorate_client::payments::grove::Growth as This;
    fn shape(value: &This) { match value { This { trees, depth, leaf_rows, tries, seed } => { is!(trees, &u32); is!(depth, &u32); is!(leaf_rows, &u32); is!(tries, &usize); is!(seed, &u64); } } }
    fn standard(a0: usize, a1: u64) { is!(<This>::standard(a0, a1), This); }
};
const _: () = { use quorate_client::payments::grove::scores as This;
    fn scores(a0: &quorate_client::payments::features::FeatureMatrix, a1: &[bool], a2: &[u64], a3: &[usize], a4: quorate_client::payments::grove::Growth) { is!(This(a0, a1, a2, a3, a4), Vec<f64>); }
};
const _: () = { use quorate_client::payments::model::BankSide as This;
    fn shape(value: &This) { match value { This { account, finding } => { is!(account, &u32); is!(finding, &quorate_client::payments::bank::AccountFinding); } } }
};
const _: () = { use quorate_client::payments::model::DEPTH as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_client::payments::model::PRIOR_ROWS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_client::payments::model::Sample as This;
    fn asked(a0: &This, a1: [u8; 32]) { is!(<This>::asked(a0, a1), Vec<usize>); }
    fn average_precision(a0: &This, a1: &[f64]) { is!(<This>::average_precision(a0, a1), f64); }
    fn boosted_scores(a0: &This, a1: &quorate_client::payments::features::FeatureMatrix) { is!(<This>::boosted_scores(a0, a1), Vec<f64>); }
    fn class(a0: &This, a1: usize) { is!(<This>::class(a0, a1), quorate_protocols::pv4fad::forest::Severity); }
    fn forest_scores(a0: &This, a1: &quorate_client::payments::features::FeatureMatrix, a2: u64) { is!(<This>::forest_scores(a0, a1, a2), Vec<f64>); }
    fn generate(a0: quorate_client::payments::generate::PaymentsSpec) { is!(<This>::generate(a0), Result<This, quorate_client::payments::PaymentsError>); }
    fn network_columns(a0: &This, a1: u64) { is!(<This>::network_columns(a0, a1), quorate_client::payments::features::FeatureMatrix); }
    fn new(a0: &[quorate_client::payments::record::Payment], a1: &std::collections::HashMap<String, quorate_client::payments::bank::AccountBook>) { is!(<This>::new(a0, a1), This); }
    fn pooled(a0: &This, a1: &quorate_client::payments::features::FeatureMatrix) { is!(<This>::pooled(a0, a1), quorate_client::payments::features::FeatureMatrix); }
    fn shape(value: &This) { match value { This { columns, labels, sides, training, test } => { is!(columns, &quorate_client::payments::features::FeatureMatrix); is!(labels, &Vec<bool>); is!(sides, &Vec<[quorate_client::payments::model::BankSide; 2]>); is!(training, &Vec<usize>); is!(test, &Vec<usize>); } } }
    fn stacked(a0: &This, a1: &[f64]) { is!(<This>::stacked(a0, a1), quorate_client::payments::features::FeatureMatrix); }
};
const _: () = { use quorate_client::payments::model::TREES as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_client::payments::model::forest_spec as This;
    fn forest_spec(a0: &quorate_client::payments::features::FeatureMatrix, a1: u32, a2: u32, a3: [u8; 32]) { is!(This(a0, a1, a2, a3), quorate_protocols::pv4fad::forest::ForestSpec); }
};
const _: () = { use quorate_client::payments::model::result_hash as This;
    fn result_hash(a0: &[i64], a1: &[(usize, f64)]) { is!(This(a0, a1), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_client::payments::money::Amount as This;
    fn format(a0: This) { is!(<This>::format(a0), String); }
    fn log_eur(a0: This) { is!(<This>::log_eur(a0), f64); }
    fn parse(a0: &str, a1: quorate_client::payments::money::Currency) { is!(<This>::parse(a0, a1), Option<This>); }
    fn shape(value: &This) { match value { This { currency, cents } => { is!(currency, &quorate_client::payments::money::Currency); is!(cents, &u64); } } }
};
const _: () = { use quorate_client::payments::money::Currency as This;
    fn ALL() { is!(&<This>::ALL, &[This; 8]); }
    fn code(a0: This) { is!(<This>::code(a0), &'static str); }
    fn eur(a0: This) { is!(<This>::eur(a0), f64); }
    fn index(a0: This) { is!(<This>::index(a0), usize); }
    fn parse(a0: &str) { is!(<This>::parse(a0), Option<This>); }
    fn shape(value: &This) { match value { This::Eur {} => {} This::Usd {} => {} This::Gbp {} => {} This::Chf {} => {} This::Jpy {} => {} This::Sek {} => {} This::Pln {} => {} This::Inr {} => {} } }
};
const _: () = { use quorate_client::payments::record::ACCOUNT_COLUMNS as This;
    fn constant() { is!(&This, &[&str; 4]); }
};
const _: () = { use quorate_client::payments::record::ANOMALY_COLUMNS as This;
    fn constant() { is!(&This, &[&str; 2]); }
};
const _: () = { use quorate_client::payments::record::AccountRow as This;
    fn shape(value: &This) { match value { This { account, name, address, flag } => { is!(account, &String); is!(name, &String); is!(address, &String); is!(flag, &u8); } } }
};
const _: () = { use quorate_client::payments::record::Anomaly as This;
    fn ALL() { is!(&<This>::ALL, &[This; 5]); }
    fn code(a0: This) { is!(<This>::code(a0), &'static str); }
    fn shape(value: &This) { match value { This::Amount {} => {} This::Corridor {} => {} This::Status {} => {} This::Structuring {} => {} This::Combined {} => {} } }
    fn share(a0: This) { is!(<This>::share(a0), f64); }
};
const _: () = { use quorate_client::payments::record::NETWORK_COLUMNS as This;
    fn constant() { is!(&This, &[&str; 13]); }
};
const _: () = { use quorate_client::payments::record::Payment as This;
    fn shape(value: &This) { match value { This { message_id, timestamp, sender_bank, receiver_bank, ordering_account, beneficiary_account, beneficiary_name, settlement_date, settled, instructed, anomalous } => { is!(message_id, &String); is!(timestamp, &u64); is!(sender_bank, &String); is!(receiver_bank, &String); is!(ordering_account, &String); is!(beneficiary_account, &String); is!(beneficiary_name, &String); is!(settlement_date, &u64); is!(settled, &quorate_client::payments::money::Amount); is!(instructed, &quorate_client::payments::money::Amount); is!(anomalous, &bool); } } }
};
const _: () = { use quorate_client::payments::record::accounts_of as This;
    fn accounts_of(a0: &quorate_client::table::TableOrigin, a1: &quorate_client::table::ReadOptions) { is!(This(a0, a1), Result<Vec<quorate_client::payments::record::AccountRow>, quorate_client::payments::PaymentsError>); }
};
const _: () = { use quorate_client::payments::record::payments_of as This;
    fn payments_of(a0: &quorate_client::table::TableOrigin, a1: &quorate_client::table::ReadOptions) { is!(This(a0, a1), Result<Vec<quorate_client::payments::record::Payment>, quorate_client::payments::PaymentsError>); }
};
const _: () = { use quorate_client::payments::record::read_accounts as This;
    fn read_accounts(a0: &std::path::Path) { is!(This(a0), Result<Vec<quorate_client::payments::record::AccountRow>, quorate_client::payments::PaymentsError>); }
};
const _: () = { use quorate_client::payments::record::read_accounts_with as This;
    fn read_accounts_with(a0: &std::path::Path, a1: &quorate_client::table::ReadOptions) { is!(This(a0, a1), Result<Vec<quorate_client::payments::record::AccountRow>, quorate_client::payments::PaymentsError>); }
};
const _: () = { use quorate_client::payments::record::read_payments as This;
    fn read_payments(a0: &std::path::Path) { is!(This(a0), Result<Vec<quorate_client::payments::record::Payment>, quorate_client::payments::PaymentsError>); }
};
const _: () = { use quorate_client::payments::record::read_payments_with as This;
    fn read_payments_with(a0: &std::path::Path, a1: &quorate_client::table::ReadOptions) { is!(This(a0, a1), Result<Vec<quorate_client::payments::record::Payment>, quorate_client::payments::PaymentsError>); }
};
const _: () = { use quorate_client::payments::replay::PaymentsReplay as This;
    fn shape(value: &This) { match value { This { forest_seed, model_seed, rows, counted, scored } => { is!(forest_seed, &quorate_protocols::json::Hex32); is!(model_seed, &u64); is!(rows, &Vec<String>); is!(counted, &Vec<bool>); is!(scored, &Vec<usize>); } } }
};
const _: () = { use quorate_client::payments::replay::PaymentsReplayResult as This;
    fn shape(value: &This) { match value { This { counts, scores } => { is!(counts, &Vec<i64>); is!(scores, &Vec<(usize, f64)>); } } }
};
const _: () = { use quorate_client::payments::replay::network_columns as This;
    fn network_columns(a0: &quorate_client::payments::model::Sample, a1: u64) { is!(This(a0, a1), quorate_client::payments::features::FeatureMatrix); }
};
const _: () = { use quorate_client::payments::replay::repeat as This;
    fn repeat(a0: &quorate_protocols::pv4fad::PaymentsJobSpec, a1: &[quorate_client::payments::record::Payment], a2: std::collections::BTreeMap<quorate_protocols::ids::Name, quorate_client::payments::bank::AccountBook>, a3: &quorate_client::payments::replay::PaymentsReplay) { is!(This(a0, a1, a2, a3), Result<quorate_client::payments::replay::PaymentsReplayResult, quorate_client::payments::PaymentsError>); }
};
const _: () = { use quorate_client::payments::replay::scores_of as This;
    fn scores_of(a0: (&quorate_protocols::pv4fad::forest::PaymentsForest, &quorate_protocols::pv4fad::forest::Totals, &quorate_protocols::pv4fad::forest::ForestCells), a1: &quorate_client::payments::features::FeatureMatrix, a2: &[usize], a3: impl Fn(usize) -> usize) { is!(This(a0, a1, a2, a3), Vec<(usize, f64)>); }
};
const _: () = { use quorate_client::payments::twin::MOST_ROWS as This;
    fn constant() { is!(&This, &std::num::NonZeroU32); }
};
const _: () = { use quorate_client::payments::twin::PlainCounts as This;
    fn new(a0: &quorate_protocols::pv4fad::forest::ForestSpec, a1: &quorate_client::payments::model::Sample, a2: &quorate_client::payments::features::FeatureMatrix, a3: &[usize], a4: Option<std::num::NonZeroU32>) { is!(<This>::new(a0, a1, a2, a3, a4), Result<This, quorate_protocols::pv4fad::forest::ForestError>); }
    fn predict(a0: &This, a1: &quorate_client::payments::features::FeatureMatrix, a2: impl Fn(usize) -> quorate_protocols::pv4fad::forest::Severity) { is!(<This>::predict(a0, a1, a2), Vec<f64>); }
    fn predict_pooled(a0: &This, a1: &quorate_client::payments::features::FeatureMatrix, a2: impl Fn(usize) -> quorate_protocols::pv4fad::forest::Severity, a3: Option<f64>) { is!(<This>::predict_pooled(a0, a1, a2, a3), Vec<f64>); }
    fn scores(a0: &This) { is!(<This>::scores(a0), quorate_protocols::pv4fad::forest::LeafScores); }
    fn shape(value: &This) { match value { This { forest, totals, cells, prior } => { is!(forest, &quorate_protocols::pv4fad::forest::PaymentsForest); is!(totals, &quorate_protocols::pv4fad::forest::Totals); is!(cells, &quorate_protocols::pv4fad::forest::ForestCells); is!(prior, &quorate_protocols::pv4fad::forest::Prior); } } }
    fn with_noise<R: rand_core::CryptoRng>(a0: &This, a1: f64, a2: &mut R) { is!(<This>::with_noise::<R>(a0, a1, a2), Result<This, quorate_crypto::dp::DpError>); }
    fn without_banks(a0: &This) { is!(<This>::without_banks(a0), This); }
};
const _: () = { use quorate_client::payments::twin::sigma as This;
    fn sigma(a0: &quorate_protocols::pv4fad::forest::PaymentsForest, a1: std::num::NonZeroU32, a2: f64, a3: f64) { is!(This(a0, a1, a2, a3), f64); }
};
const _: () = { use quorate_client::ports::compute as This;
    fn compute<T: Send + 'static>(a0: impl FnOnce() -> T + Send + 'static) { is!(This::<T>(a0), tokio::task::JoinHandle<T>); }
};
const _: () = { use quorate_client::ports::in_process as This;
    fn in_process<T: 'static>(a0: impl std::future::Future<Output = T> + Send + 'static) { let _: &dyn std::future::Future<Output = T> = &This::<T>(a0); }
};
const _: () = { use quorate_client::ports::send as This;
    fn send(a0: reqwest::RequestBuilder) { is!(output(This(a0)), reqwest::Result<reqwest::Response>); }
};
const _: () = { use quorate_client::ports::spawn as This;
    fn spawn<T: Send + 'static>(a0: impl std::future::Future<Output = T> + Send + 'static) { is!(This::<T>(a0), tokio::task::JoinHandle<T>); }
};
const _: () = { use quorate_client::ports::world::Application as This;
    // Not checked: fn alias(value: &(std::sync::Arc<_>))
};
const _: () = { use quorate_client::ports::world::ProcessId as This;
    fn alias(value: &(usize)) { is!(value, &This); }
};
const _: () = { use quorate_client::ports::world::WorldPlan as This;
    fn shape(value: &This) { match value { This { seed, latency_us, loss, crash, reports_early, deferred_event, computations_read } => { is!(seed, &u64); is!(latency_us, &u64); is!(loss, &u64); is!(crash, &Option<(String, u64)>); is!(reports_early, &bool); is!(deferred_event, &Option<&'static str>); is!(computations_read, &bool); } } }
};
const _: () = { use quorate_client::ports::world::add_process as This;
    fn add_process(a0: &str) { is!(This(a0), quorate_client::ports::world::ProcessId); }
};
const _: () = { use quorate_client::ports::world::begin as This;
    fn begin(a0: quorate_client::ports::world::WorldPlan) { is!(This(a0), ()); }
};
const _: () = { use quorate_client::ports::world::crash as This;
    fn crash(a0: quorate_client::ports::world::ProcessId) { is!(This(a0), ()); }
};
const _: () = { use quorate_client::ports::world::end as This;
    fn end() { is!(This(), String); }
};
const _: () = { use quorate_client::ports::world::is_running as This;
    fn is_running() { is!(This(), bool); }
};
const _: () = { use quorate_client::ports::world::note as This;
    fn note(a0: &str) { is!(This(a0), ()); }
};
const _: () = { use quorate_client::ports::world::now as This;
    fn now() { is!(This(), Option<std::time::Duration>); }
};
const _: () = { use quorate_client::ports::world::serve as This;
    fn serve(a0: std::net::SocketAddr, a1: quorate_client::ports::world::Application) { is!(This(a0, a1), quorate_client::ports::world::SimulatedService); }
};
const _: () = { use quorate_client::ports::world::spawn_in as This;
    fn spawn_in<T: Send + 'static>(a0: quorate_client::ports::world::ProcessId, a1: impl std::future::Future<Output = T> + Send + 'static) { is!(This::<T>(a0, a1), tokio::task::JoinHandle<T>); }
};
const _: () = { use quorate_client::ports::world::take_crashed as This;
    fn take_crashed() { is!(This(), Vec<quorate_client::ports::world::ProcessId>); }
};
const _: () = { use quorate_client::result_file::replace_file as This;
    fn replace_file(a0: &std::path::Path, a1: &[u8]) { is!(This(a0, a1), std::io::Result<()>); }
};
const _: () = { use quorate_client::result_file::write_result as This;
    fn write_result(a0: &std::path::Path, a1: quorate_protocols::json::Hex32, a2: &[u8]) { is!(This(a0, a1, a2), std::io::Result<std::path::PathBuf>); }
};
const _: () = { use quorate_client::schema_file::AgreedSchema as This;
    fn shape(value: &This) { match value { This { schema, notes } => { is!(schema, &quorate_protocols::workload::Schema); is!(notes, &Vec<String>); } } }
};
const _: () = { use quorate_client::schema_file::Conflict as This;
    fn shape(value: &This) { match value { This { column, parties, what, line } => { is!(column, &String); is!(parties, &Vec<String>); is!(what, &String); is!(line, &String); } } }
};
const _: () = { use quorate_client::schema_file::PartySchema as This;
    fn adapted(a0: &This) { is!(<This>::adapted(a0), This); }
    fn finding(a0: This, a1: &str) { is!(<This>::finding(a0, a1), Result<This, quorate_client::learn::LearnError>); }
    fn infer(a0: &quorate_client::table::Table, a1: Option<&str>, a2: &[String], a3: &quorate_client::learn::data::Hints) { is!(<This>::infer(a0, a1, a2, a3), Result<(This, Vec<quorate_client::learn::data::LeftOut>, Vec<String>), quorate_client::learn::LearnError>); }
    fn infer_keeping(a0: &quorate_client::table::Table, a1: Option<&str>, a2: &[String], a3: &quorate_client::learn::data::Hints, a4: &[String]) { is!(<This>::infer_keeping(a0, a1, a2, a3, a4), Result<(This, Vec<quorate_client::learn::data::LeftOut>, Vec<String>), quorate_client::learn::LearnError>); }
    fn own(a0: &This) { is!(<This>::own(a0), quorate_client::table::OwnColumns); }
    fn prepare_reading(a0: quorate_client::table::ReadOptions, a1: Option<&str>, a2: &[String], a3: &quorate_client::learn::data::Hints) { is!(<This>::prepare_reading(a0, a1, a2, a3), quorate_client::table::ReadOptions); }
    fn read(a0: &std::path::Path) { is!(<This>::read(a0), Result<This, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { target, classes, positive, identifiers, columns, ignore, rename, values, units } => { is!(target, &Option<String>); is!(classes, &Vec<String>); is!(positive, &Option<String>); is!(identifiers, &Vec<String>); is!(columns, &Vec<quorate_protocols::workload::Column>); is!(ignore, &std::collections::BTreeMap<String, bool>); is!(rename, &std::collections::BTreeMap<String, String>); is!(values, &std::collections::BTreeMap<String, std::collections::BTreeMap<String, String>>); is!(units, &std::collections::BTreeMap<String, f64>); } } }
    fn text(a0: &This, a1: &[String]) { is!(<This>::text(a0, a1), String); }
    fn to_schema(a0: &This) { is!(<This>::to_schema(a0), Result<(quorate_protocols::workload::Schema, Option<quorate_client::learn::positive::PositiveClass>), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::schema_file::SchemaCheck as This;
    fn shape(value: &This) { match value { This { agreed, warnings, notes, .. } => { is!(agreed, &Result<quorate_client::schema_file::SchemaDocument, Vec<quorate_client::schema_file::Conflict>>); is!(warnings, &Vec<String>); is!(notes, &Vec<String>); } } }
};
const _: () = { use quorate_client::schema_file::SchemaDocument as This;
    fn declare_weight(a0: &mut This, a1: &quorate_client::table::Table, a2: &str) { is!(<This>::declare_weight(a0, a1, a2), Result<(), quorate_client::learn::LearnError>); }
    fn declare_zones(a0: &This, a1: quorate_client::table::ReadOptions) { is!(<This>::declare_zones(a0, a1), quorate_client::table::ReadOptions); }
    fn infer(a0: &quorate_client::table::Table, a1: Option<&str>, a2: &[String], a3: &quorate_client::learn::data::Hints, a4: &[String]) { is!(<This>::infer(a0, a1, a2, a3, a4), Result<(This, Vec<quorate_client::learn::data::LeftOut>, Vec<String>), quorate_client::learn::LearnError>); }
    fn join(a0: &[(String, This)]) { is!(<This>::join(a0), quorate_client::schema_file::SchemaCheck); }
    fn read(a0: &std::path::Path) { is!(<This>::read(a0), Result<This, quorate_client::learn::LearnError>); }
    fn real_target(a0: &This) { is!(<This>::real_target(a0), Option<quorate_protocols::workload::RealTarget>); }
    fn shape(value: &This) { match value { This { file, .. } => { is!(file, &quorate_client::schema_file::PartySchema); } } }
    fn text(a0: &This, a1: &[String]) { is!(<This>::text(a0, a1), String); }
    fn to_json(a0: &This) { is!(<This>::to_json(a0), serde_json::Value); }
};
const _: () = { use quorate_client::schema_file::SchemaFile as This;
    fn adapted(a0: &This) { is!(<This>::adapted(a0), This); }
    fn infer(a0: &quorate_client::table::Table, a1: Option<&str>, a2: &[String], a3: &quorate_client::learn::data::Hints) { is!(<This>::infer(a0, a1, a2, a3), Result<(This, Vec<quorate_client::learn::data::LeftOut>, Vec<String>), quorate_client::learn::LearnError>); }
    fn own(a0: &This) { is!(<This>::own(a0), quorate_client::table::OwnColumns); }
    fn read(a0: &std::path::Path) { is!(<This>::read(a0), Result<This, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { target, classes, identifiers, columns, ignore, rename, values, units } => { is!(target, &Option<String>); is!(classes, &Vec<String>); is!(identifiers, &Vec<String>); is!(columns, &Vec<quorate_protocols::workload::Column>); is!(ignore, &std::collections::BTreeMap<String, bool>); is!(rename, &std::collections::BTreeMap<String, String>); is!(values, &std::collections::BTreeMap<String, std::collections::BTreeMap<String, String>>); is!(units, &std::collections::BTreeMap<String, f64>); } } }
    fn text(a0: &This, a1: &[String]) { is!(<This>::text(a0, a1), String); }
};
const _: () = { use quorate_client::schema_file::agree as This;
    fn agree(a0: &[(String, quorate_client::schema_file::SchemaFile)]) { is!(This(a0), Result<quorate_client::schema_file::AgreedSchema, Vec<quorate_client::schema_file::Conflict>>); }
};
const _: () = { use quorate_client::schema_file::agree_on as This;
    fn agree_on(a0: &[(String, quorate_client::schema_file::PartySchema)]) { is!(This(a0), Result<quorate_client::schema_file::AgreedSchema, Vec<quorate_client::schema_file::Conflict>>); }
};
const _: () = { use quorate_client::schema_file::read_text as This;
    fn read_text(a0: &std::path::Path) { is!(This(a0), std::io::Result<String>); }
};
const _: () = { use quorate_client::schema_file::shorten_toml_error as This;
    fn shorten_toml_error(a0: toml::de::Error) { is!(This(a0), toml::de::Error); }
};
const _: () = { use quorate_client::scoring::MOST_LOST as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_client::scoring::OTHERWISE as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_client::scoring::RowsToScore as This;
    fn read(a0: &mut quorate_client::table::Table, a1: &quorate_protocols::workload::Schema, a2: &quorate_client::table::OwnColumns) { is!(<This>::read(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { data, losses, warnings } => { is!(data, &quorate_client::learn::data::Dataset); is!(losses, &Vec<quorate_client::learn::data::UnusableValues>); is!(warnings, &Vec<String>); } } }
};
const _: () = { use quorate_client::service::Service as This;
    fn at(a0: &str) { is!(<This>::at(a0), Result<This, quorate_client::transport::CallError>); }
    fn bearing(a0: This, a1: &str) { is!(<This>::bearing(a0, a1), Result<This, quorate_client::transport::CallError>); }
    fn bytes(a0: &This, a1: &str, a2: usize) { is!(output(<This>::bytes(a0, a1, a2)), Result<_, quorate_client::transport::CallError>); }
    fn connections(a0: &This) { is!(<This>::connections(a0), &quorate_client::connections::Connections); }
    fn delete<T: serde::de::DeserializeOwned>(a0: &This, a1: &str) { is!(output(<This>::delete::<T>(a0, a1)), Result<T, quorate_client::transport::CallError>); }
    fn delete_only(a0: &This, a1: &str) { is!(output(<This>::delete_only(a0, a1)), Result<(), quorate_client::transport::CallError>); }
    fn http(a0: &This) { is!(<This>::http(a0), &reqwest::Client); }
    fn json<T: serde::de::DeserializeOwned>(a0: &This, a1: &str) { is!(output(<This>::json::<T>(a0, a1)), Result<T, quorate_client::transport::CallError>); }
    fn packed<T: serde::de::DeserializeOwned>(a0: &This, a1: &str) { is!(output(<This>::packed::<T>(a0, a1)), Result<T, quorate_client::transport::CallError>); }
    fn post<T: serde::de::DeserializeOwned>(a0: &This, a1: &str, a2: Vec<u8>) { is!(output(<This>::post::<T>(a0, a1, a2)), Result<T, quorate_client::transport::CallError>); }
    fn post_bytes(a0: &This, a1: &str, a2: Vec<u8>, a3: usize) { is!(output(<This>::post_bytes(a0, a1, a2, a3)), Result<_, quorate_client::transport::CallError>); }
    fn post_only(a0: &This, a1: &str, a2: Vec<u8>) { is!(output(<This>::post_only(a0, a1, a2)), Result<(), quorate_client::transport::CallError>); }
    fn showing(a0: This, a1: &quorate_client::invitations::InvitationLine) { is!(<This>::showing(a0, a1), Result<This, quorate_client::transport::CallError>); }
    fn telling(a0: This, a1: impl Fn(&quorate_client::transport::CallError) + Send + Sync + 'static) { is!(<This>::telling(a0, a1), This); }
    fn url(a0: &This, a1: &str) { is!(<This>::url(a0, a1), String); }
};
const _: () = { use quorate_client::sketching::sketch_ciphertext as This;
    fn sketch_ciphertext(a0: quorate_crypto::bound::Sketcher, a1: &quorate_client::blob::BlobReader, a2: u64) { is!(output(This(a0, a1, a2)), Result<quorate_crypto::bound::VectorSketch, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::store::AuditEntry as This;
    fn shape(value: &This) { match value { This { seq, fact } => { is!(seq, &u64); is!(fact, &quorate_client::store::AuditRecord); } } }
};
const _: () = { use quorate_client::store::AuditRecord as This;
    fn shape(value: &This) { match value { This { at_ms, job, actor, predicate, body } => { is!(at_ms, &u64); is!(job, &String); is!(actor, &String); is!(predicate, &String); is!(body, &serde_json::Value); } } }
};
const _: () = { use quorate_client::store::Batch as This;
    fn and(a0: This, a1: This) { is!(<This>::and(a0, a1), This); }
    fn begin_log(a0: This, a1: quorate_client::store::AuditRecord, a2: quorate_protocols::tlog::entry::LogStart) { is!(<This>::begin_log(a0, a1, a2), This); }
    fn del_all(a0: This) { is!(<This>::del_all(a0), This); }
    fn del_job(a0: This, a1: &str) { is!(<This>::del_job(a0, a1), This); }
    fn del_record(a0: This, a1: &str, a2: &str) { is!(<This>::del_record(a0, a1, a2), This); }
    fn del_records(a0: This, a1: &str, a2: &str) { is!(<This>::del_records(a0, a1, a2), This); }
    fn enter_stated(a0: This, a1: quorate_client::store::AuditEntry) { is!(<This>::enter_stated(a0, a1), This); }
    fn fact(a0: This, a1: quorate_client::store::AuditRecord) { is!(<This>::fact(a0, a1), This); }
    fn insert_new_record(a0: This, a1: &str, a2: &str, a3: Vec<u8>) { is!(<This>::insert_new_record(a0, a1, a2, a3), This); }
    fn is_empty(a0: &This) { is!(<This>::is_empty(a0), bool); }
    fn lease(a0: This, a1: &str, a2: &str) { is!(<This>::lease(a0, a1, a2), This); }
    fn mark_restored(a0: This) { is!(<This>::mark_restored(a0), This); }
    fn new() { is!(<This>::new(), This); }
    fn put_machine(a0: This, a1: &str, a2: &str, a3: u64, a4: Vec<u8>) { is!(<This>::put_machine(a0, a1, a2, a3, a4), This); }
    fn put_record(a0: This, a1: &str, a2: &str, a3: Vec<u8>) { is!(<This>::put_record(a0, a1, a2, a3), This); }
    fn puts(a0: &This, a1: &str) { is!(<This>::puts(a0, a1), bool); }
    fn renewed(a0: This) { is!(<This>::renewed(a0), This); }
    fn swap_record(a0: This, a1: &str, a2: &str, a3: Option<Vec<u8>>, a4: Vec<u8>) { is!(<This>::swap_record(a0, a1, a2, a3, a4), This); }
};
const _: () = { use quorate_client::store::Blobs as This;
    fn delete_all(a0: &This) { is!(output(<This>::delete_all(a0)), Result<(), quorate_client::store::StoreError>); }
    fn delete_namespace(a0: &This, a1: &str) { is!(output(<This>::delete_namespace(a0, a1)), Result<(), quorate_client::store::StoreError>); }
    fn get_chunk(a0: &This, a1: &str, a2: &quorate_crypto::merkle::Hash) { is!(output(<This>::get_chunk(a0, a1, a2)), Result<_, quorate_client::store::StoreError>); }
    fn has_chunk(a0: &This, a1: &str, a2: &quorate_crypto::merkle::Hash, a3: usize) { is!(output(<This>::has_chunk(a0, a1, a2, a3)), Result<bool, quorate_client::store::StoreError>); }
    fn has_namespace(a0: &This, a1: &str) { is!(<This>::has_namespace(a0, a1), Result<bool, quorate_client::store::StoreError>); }
    fn open(a0: std::path::PathBuf) { is!(output(<This>::open(a0)), Result<This, quorate_client::store::StoreError>); }
    fn put_chunk(a0: &This, a1: &str, a2: &quorate_crypto::merkle::Hash) { is!(output(<This>::put_chunk(a0, a1, a2, any::<_>())), Result<(), quorate_client::store::StoreError>); }
    fn sync_namespace(a0: &This, a1: &str) { is!(output(<This>::sync_namespace(a0, a1)), Result<(), quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::store::Copied as This;
    fn shape(value: &This) { match value { This { machines, records, facts, files } => { is!(machines, &u64); is!(records, &u64); is!(facts, &u64); is!(files, &u64); } } }
};
const _: () = { use quorate_client::store::DATABASE as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_client::store::EnteredEvent as This;
    fn shape(value: &This) { match value { This { event, salt, entry } => { is!(event, &quorate_client::store::AuditEntry); is!(salt, &Vec<u8>); is!(entry, &Vec<u8>); } } }
};
const _: () = { use quorate_client::store::Leases as This;
    fn shape(value: &This) { match value { This { kept, taken } => { is!(kept, &Vec<String>); is!(taken, &Vec<String>); } } }
};
const _: () = { use quorate_client::store::NewStoreLocation as This;
    fn shape(value: &This) { match value { This { is_restored, record } => { is!(is_restored, &bool); is!(record, &quorate_client::store::Batch); } } }
};
const _: () = { use quorate_client::store::Places as This;
    fn shape(value: &This) { match value { This { database, vectors, settings } => { is!(database, &String); is!(vectors, &String); is!(settings, &Vec<(String, String)>); } } }
};
const _: () = { use quorate_client::store::Soon as This;
    fn alias(value: &(tokio::sync::oneshot::Receiver<Result<(), quorate_client::store::StoreError>>)) { is!(value, &This); }
};
const _: () = { use quorate_client::store::Store as This;
    fn blobs(a0: &This) { is!(<This>::blobs(a0), &quorate_client::store::Blobs); }
    fn check_alone(a0: &This) { is!(output(<This>::check_alone(a0)), Result<(), quorate_client::store::StoreError>); }
    fn check_location(a0: &This) { is!(output(<This>::check_location(a0)), Result<Option<quorate_client::store::NewStoreLocation>, quorate_client::store::StoreError>); }
    fn close(a0: This) { is!(output(<This>::close(a0)), ()); }
    fn commit(a0: &This, a1: quorate_client::store::Batch) { is!(output(<This>::commit(a0, a1)), Result<(), quorate_client::store::StoreError>); }
    fn commit_soon(a0: &This, a1: quorate_client::store::Batch) { is!(<This>::commit_soon(a0, a1), quorate_client::store::Soon); }
    fn compact(a0: &This) { is!(output(<This>::compact(a0)), Result<(), quorate_client::store::StoreError>); }
    fn copy_into(a0: This, a1: &quorate_client::store::Places, a2: impl FnMut(u64, u64)) { is!(output(<This>::copy_into(a0, a1, a2)), Result<quorate_client::store::Copied, quorate_client::store::StoreError>); }
    fn dir(a0: &This) { is!(<This>::dir(a0), &std::path::Path); }
    fn enable_log(a0: &This) { is!(output(<This>::enable_log(a0)), Result<(), quorate_client::store::StoreError>); }
    fn end_lease(a0: &This, a1: &str, a2: Option<&str>) { is!(output(<This>::end_lease(a0, a1, a2)), Result<(), quorate_client::store::StoreError>); }
    fn fact_ms(a0: &This, a1: &str, a2: &str) { is!(output(<This>::fact_ms(a0, a1, a2)), Result<Option<u64>, quorate_client::store::StoreError>); }
    fn facts_before(a0: &This, a1: u64, a2: u32) { is!(output(<This>::facts_before(a0, a1, a2)), Result<Vec<quorate_client::store::AuditEntry>, quorate_client::store::StoreError>); }
    fn facts_since(a0: &This, a1: u64, a2: u32) { is!(output(<This>::facts_since(a0, a1, a2)), Result<Vec<quorate_client::store::AuditEntry>, quorate_client::store::StoreError>); }
    fn find_entries(a0: &This, a1: &str, a2: &str, a3: u32) { is!(output(<This>::find_entries(a0, a1, a2, a3)), Result<Vec<(u64, quorate_protocols::tlog::entry::LogEntry)>, quorate_client::store::StoreError>); }
    fn finish_copy(a0: &std::path::Path, a1: &quorate_client::store::Places) { is!(output(<This>::finish_copy(a0, a1)), Result<(), quorate_client::store::StoreError>); }
    fn first_record(a0: &This, a1: &str, a2: &str, a3: Vec<u8>) { is!(output(<This>::first_record(a0, a1, a2, a3)), Result<Vec<u8>, quorate_client::store::StoreError>); }
    fn get_record(a0: &This, a1: &str, a2: &str) { is!(output(<This>::get_record(a0, a1, a2)), Result<Option<Vec<u8>>, quorate_client::store::StoreError>); }
    fn get_records(a0: &This, a1: &[(&str, &str)]) { is!(output(<This>::get_records(a0, a1)), Result<Vec<Option<Vec<u8>>>, quorate_client::store::StoreError>); }
    fn has_log(a0: &This) { is!(<This>::has_log(a0), bool); }
    fn has_machine(a0: &This, a1: &str) { is!(output(<This>::has_machine(a0, a1)), Result<bool, quorate_client::store::StoreError>); }
    fn has_witness(a0: &This) { is!(<This>::has_witness(a0), bool); }
    fn is_sealed(a0: &This) { is!(<This>::is_sealed(a0), bool); }
    fn is_shared(a0: &This) { is!(<This>::is_shared(a0), bool); }
    fn job_facts_since(a0: &This, a1: &str, a2: u64, a3: u32) { is!(output(<This>::job_facts_since(a0, a1, a2, a3)), Result<Vec<quorate_client::store::AuditEntry>, quorate_client::store::StoreError>); }
    fn job_record(a0: &This, a1: &str, a2: &str, a3: &str) { is!(output(<This>::job_record(a0, a1, a2, a3)), Result<Option<Vec<u8>>, quorate_client::store::StoreError>); }
    fn last_fact(a0: &This) { is!(output(<This>::last_fact(a0)), Result<u64, quorate_client::store::StoreError>); }
    fn last_step_ms(a0: &This, a1: &str) { is!(output(<This>::last_step_ms(a0, a1)), Result<Option<u64>, quorate_client::store::StoreError>); }
    fn leased(a0: &This) { is!(output(<This>::leased(a0)), Result<Vec<String>, quorate_client::store::StoreError>); }
    fn leases(a0: &This, a1: &str, a2: u32) { is!(output(<This>::leases(a0, a1, a2)), Result<quorate_client::store::Leases, quorate_client::store::StoreError>); }
    fn list_keys(a0: &This, a1: &str, a2: &str) { is!(output(<This>::list_keys(a0, a1, a2)), Result<Vec<String>, quorate_client::store::StoreError>); }
    fn list_keys_of_kinds(a0: &This, a1: &[&str], a2: &str) { is!(output(<This>::list_keys_of_kinds(a0, a1, a2)), Result<Vec<(String, String)>, quorate_client::store::StoreError>); }
    fn list_machines(a0: &This, a1: &str) { is!(output(<This>::list_machines(a0, a1)), Result<Vec<String>, quorate_client::store::StoreError>); }
    fn list_newest_records(a0: &This, a1: &str) { is!(output(<This>::list_newest_records(a0, a1)), Result<Vec<(String, Vec<u8>)>, quorate_client::store::StoreError>); }
    fn list_records(a0: &This, a1: &str, a2: &str) { is!(output(<This>::list_records(a0, a1, a2)), Result<Vec<(String, Vec<u8>)>, quorate_client::store::StoreError>); }
    fn list_unentered(a0: &This, a1: u32) { is!(output(<This>::list_unentered(a0, a1)), Result<Vec<quorate_client::store::AuditEntry>, quorate_client::store::StoreError>); }
    fn load_machine(a0: &This, a1: &str, a2: &str) { is!(output(<This>::load_machine(a0, a1, a2)), Result<Option<(u64, Vec<u8>)>, quorate_client::store::StoreError>); }
    fn machine_version(a0: &This, a1: &str, a2: &str) { is!(output(<This>::machine_version(a0, a1, a2)), Result<u64, quorate_client::store::StoreError>); }
    fn machine_versions(a0: &This, a1: &str, a2: &[String]) { is!(output(<This>::machine_versions(a0, a1, a2)), Result<std::collections::HashMap<String, u64>, quorate_client::store::StoreError>); }
    fn open(a0: &std::path::Path) { is!(output(<This>::open(a0)), Result<This, quorate_client::store::StoreError>); }
    fn open_with(a0: &std::path::Path, a1: &quorate_client::store::StoreOptions) { is!(output(<This>::open_with(a0, a1)), Result<This, quorate_client::store::StoreError>); }
    fn probe(a0: &This) { is!(output(<This>::probe(a0)), Result<(), quorate_client::store::StoreError>); }
    fn read_entered(a0: &This, a1: u64, a2: u32) { is!(output(<This>::read_entered(a0, a1, a2)), Result<Vec<quorate_client::store::EnteredEvent>, quorate_client::store::StoreError>); }
    fn read_entries(a0: &This, a1: std::ops::Range<u64>) { is!(output(<This>::read_entries(a0, a1)), Result<Vec<Vec<u8>>, quorate_client::store::StoreError>); }
    fn recall<M: quorate_protocols::stored::Stored>(a0: &This, a1: &str, a2: &[quorate_protocols::stored::Record], a3: &mut M) { is!(output(<This>::recall::<M>(a0, a1, a2, a3)), Result<(), quorate_client::store::StoreError>); }
    fn rekey(a0: This, a1: &quorate_client::store::StoreKey) { is!(output(<This>::rekey(a0, a1)), Result<usize, quorate_client::store::StoreError>); }
    fn scrub(a0: &This) { is!(output(<This>::scrub(a0)), Result<(), quorate_client::store::StoreError>); }
    fn superseded(a0: &This) { is!(output(<This>::superseded(a0)), ()); }
    fn turn(a0: &This, a1: &str) { is!(output(<This>::turn(a0, a1)), Result<quorate_client::store::Turn, quorate_client::store::StoreError>); }
    fn wait_for_failover(a0: &This) { is!(output(<This>::wait_for_failover(a0)), ()); }
    fn was_rolled_back(a0: &This) { is!(output(<This>::was_rolled_back(a0)), Result<bool, quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::store::StoreError as This;
    fn shape(value: &This) { match value { This::Locked { 0: f0 } => { is!(f0, &std::path::PathBuf); } This::OtherRole { 0: f0, 1: f1 } => { is!(f0, &std::path::PathBuf); is!(f1, &&'static str); } This::Exposed { 0: f0 } => { is!(f0, &std::path::PathBuf); } This::Busy { 0: f0 } => { is!(f0, &std::path::PathBuf); } This::Conflict { kind, id, expected, found } => { is!(kind, &String); is!(id, &String); is!(expected, &u64); is!(found, &u64); } This::Exists { kind, key } => { is!(kind, &String); is!(key, &String); } This::Sealed { 0: f0 } => { is!(f0, &std::path::PathBuf); } This::ChangingKey {} => {} This::Lost { 0: f0 } => { is!(f0, &std::path::PathBuf); } This::RolledBack { 0: f0, 1: f1 } => { is!(f0, &std::path::PathBuf); is!(f1, &String); } This::NoWitness { 0: f0 } => { is!(f0, &std::path::PathBuf); } This::TwoCopies { 0: f0 } => { is!(f0, &std::path::PathBuf); } This::Deposed {} => {} This::Active {} => {} This::OtherDatabase { 0: f0 } => { is!(f0, &std::path::PathBuf); } This::NoPostgres {} => {} This::NoDatabase { 0: f0, 1: f1 } => { is!(f0, &String); is!(f1, &String); } This::NoBucket { 0: f0, 1: f1 } => { is!(f0, &String); is!(f1, &String); } This::Undeletable { 0: f0, 1: f1 } => { is!(f0, &String); is!(f1, &String); } This::WrongBucket { given, first, marker } => { is!(given, &String); is!(first, &String); is!(marker, &String); } This::SharedSessions { 0: f0 } => { is!(f0, &String); } This::PoolerFull { 0: f0, 1: f1 } => { is!(f0, &String); is!(f1, &u32); } This::StillShared {} => {} This::SameKey {} => {} This::BadPlace { 0: f0 } => { is!(f0, &String); } This::Moved { 0: f0 } => { is!(f0, &std::path::PathBuf); } This::NotMoved { 0: f0 } => { is!(f0, &std::path::PathBuf); } This::NotEmpty {} => {} This::HalfCopied {} => {} This::CopyStalled { place, reason } => { is!(place, &String); is!(reason, &String); } This::BadNamespace {} => {} This::NoChunk { 0: f0 } => { is!(f0, &quorate_crypto::merkle::Hash); } This::Damaged { 0: f0 } => { is!(f0, &quorate_crypto::merkle::Hash); } This::BadNumber {} => {} This::Missing { kind, key, .. } => { is!(kind, &String); is!(key, &String); } This::Io { path, error } => { is!(path, &std::path::PathBuf); is!(error, &std::io::Error); } This::Database { 0: f0 } => { is!(f0, &_); } This::Migration { 0: f0 } => { is!(f0, &_); } This::Blob { 0: f0 } => { is!(f0, &_); } This::Interrupted {} => {} _other => {} } }
};
const _: () = { use quorate_client::store::StoreKey as This;
    fn from_bytes(a0: &[u8]) { is!(<This>::from_bytes(a0), Option<This>); }
};
const _: () = { use quorate_client::store::StoreOptions as This;
    fn shape(value: &This) { match value { This { key, witness, older, shared } => { is!(key, &Option<quorate_client::store::StoreKey>); is!(witness, &Option<std::path::PathBuf>); is!(older, &bool); is!(shared, &Option<quorate_client::store::Places>); } } }
};
const _: () = { use quorate_client::store::Turn as This;
    fn end(a0: This) { is!(output(<This>::end(a0)), ()); }
};
const _: () = { use quorate_client::store::folder::Contents as This;
    fn shape(value: &This) { match value { This { kinds, jobs } => { is!(kinds, &std::collections::BTreeMap<String, quorate_client::store::folder::Room>); is!(jobs, &std::collections::BTreeMap<String, quorate_client::store::folder::Room>); } } }
};
const _: () = { use quorate_client::store::folder::Room as This;
    fn shape(value: &This) { match value { This { count, bytes } => { is!(count, &u64); is!(bytes, &u64); } } }
};
const _: () = { use quorate_client::store::folder::audit_events as This;
    fn audit_events(a0: &std::path::Path, a1: u64, a2: u32) { is!(output(This(a0, a1, a2)), Result<Vec<quorate_client::store::AuditEntry>, quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::store::folder::contents as This;
    fn contents(a0: &std::path::Path) { is!(output(This(a0)), Result<quorate_client::store::folder::Contents, quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::store::folder::copy as This;
    fn copy(a0: &std::path::Path, a1: &std::path::Path) { is!(output(This(a0, a1)), Result<(), quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::store::folder::is_embedded as This;
    fn is_embedded(a0: &std::path::Path) { is!(This(a0), bool); }
};
const _: () = { use quorate_client::store::folder::is_of_aggregator as This;
    fn is_of_aggregator(a0: &std::path::Path) { is!(output(This(a0)), Result<bool, quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::store::folder::machine_states as This;
    fn machine_states(a0: &std::path::Path, a1: &str) { is!(output(This(a0, a1)), Result<Vec<Vec<u8>>, quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::store::folder::records as This;
    fn records(a0: &std::path::Path, a1: &str) { is!(output(This(a0, a1)), Result<Vec<(String, Vec<u8>)>, quorate_client::store::StoreError>); }
};
const _: () = { use quorate_client::table::Cell as This;
    fn is_missing<'a>(a0: This<'a>) { is!(<This<'a>>::is_missing(a0), bool); }
    fn shape<'a>(value: &This<'a>) { match value { This::Empty {} => {} This::Number { 0: f0 } => { is!(f0, &f64); } This::Text { 0: f0 } => { is!(f0, &&'a str); } } }
};
const _: () = { use quorate_client::table::CellValue as This;
    fn shape<'a>(value: &This<'a>) { match value { This::Missing {} => {} This::Number { 0: f0 } => { is!(f0, &f64); } This::Other { 0: f0 } => { is!(f0, &&'a str); } } }
};
const _: () = { use quorate_client::table::ColumnNumbers as This;
    fn get<'a>(a0: &This<'a>, a1: usize) { is!(<This<'a>>::get(a0, a1), quorate_client::table::CellValue<'a>); }
    fn must<'a>(a0: &This<'a>, a1: usize) { is!(<This<'a>>::must(a0, a1), Result<f64, quorate_client::learn::LearnError>); }
    fn optional<'a>(a0: &This<'a>, a1: usize) { is!(<This<'a>>::optional(a0, a1), Result<Option<f64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::table::ComparisonStep as This;
    fn shape(value: &This) { match value { This::Repeat {} => {} This::NeedsWholeCopy {} => {} This::Done { 0: f0, 1: f1 } => { is!(f0, &quorate_client::table::Difference); is!(f1, &usize); } } }
};
const _: () = { use quorate_client::table::CopyComparison as This;
    fn end_pass<'a>(a0: &mut This<'a>) { is!(<This<'a>>::end_pass(a0), Result<quorate_client::table::ComparisonStep, quorate_client::learn::LearnError>); }
    fn new<'a>(a0: &'a quorate_client::table::Table) { is!(<This<'a>>::new(a0), This<'a>); }
    fn push<'a>(a0: &mut This<'a>, a1: &[u8]) { is!(<This<'a>>::push(a0, a1), ()); }
};
const _: () = { use quorate_client::table::DateOrder as This;
    fn shape(value: &This) { match value { This::DayFirst {} => {} This::MonthFirst {} => {} } }
};
const _: () = { use quorate_client::table::Dates as This;
    fn day(a0: &This<'_>, a1: usize) { is!(<This<'_>>::day(a0, a1), Result<Option<_>, quorate_client::learn::LearnError>); }
    fn get(a0: &This<'_>, a1: usize) { is!(<This<'_>>::get(a0, a1), Result<Option<quorate_client::table::Stamp>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::table::Decimal as This;
    fn shape(value: &This) { match value { This::Point {} => {} This::Comma {} => {} } }
};
const _: () = { use quorate_client::table::Difference as This;
    fn shape(value: &This) { match value { This { rows, removed } => { is!(rows, &usize); is!(removed, &usize); } } }
};
const _: () = { use quorate_client::table::EncodedLine as This;
    fn shape(value: &This) { match value { This { line, len, given } => { is!(line, &u64); is!(len, &usize); is!(given, &Result<quorate_client::values::EncodedVector, quorate_client::values::Unfit>); } } }
};
const _: () = { use quorate_client::table::LevelIndex as This;
    fn find(a0: &This, a1: quorate_client::table::Cell<'_>) { is!(<This>::find(a0, a1), Option<u32>); }
    fn new(a0: &[String]) { is!(<This>::new(a0), This); }
};
const _: () = { use quorate_client::table::NumberFormatEvidence as This;
    fn shape(value: &This) { match value { This { numbers, others, first_other, missing, first_missing, .. } => { is!(numbers, &usize); is!(others, &usize); is!(first_other, &Option<usize>); is!(missing, &usize); is!(first_missing, &Option<usize>); } } }
};
const _: () = { use quorate_client::table::OwnColumns as This;
    fn for_table(a0: &This, a1: &quorate_client::table::Table) { is!(<This>::for_table(a0, a1), This); }
    fn name_in_table<'a>(a0: &'a This, a1: &'a str) { is!(<This>::name_in_table(a0, a1), &'a str); }
    fn shape(value: &This) { match value { This { rename, values, units } => { is!(rename, &std::collections::BTreeMap<String, String>); is!(values, &std::collections::BTreeMap<String, std::collections::BTreeMap<String, String>>); is!(units, &std::collections::BTreeMap<String, f64>); } } }
    fn supplied_name(a0: &This, a1: &str) { is!(<This>::supplied_name(a0, a1), String); }
    fn warn_of_units(a0: &This, a1: &quorate_client::table::Table) { is!(<This>::warn_of_units(a0, a1), Vec<String>); }
};
const _: () = { use quorate_client::table::ReadOptions as This;
    fn expecting<'a>(a0: This, a1: quorate_client::table::Reading, a2: impl IntoIterator<Item = &'a str>) { is!(<This>::expecting(a0, a1, a2), This); }
    fn isolating<'a>(a0: This, a1: impl IntoIterator<Item = &'a str>) { is!(<This>::isolating(a0, a1), This); }
    fn keeping(a0: This, a1: &[String]) { is!(<This>::keeping(a0, a1), This); }
    fn shape(value: &This) { match value { This { decimal, dates, encoding, texts, rowless, vector, sheet, .. } => { is!(decimal, &Option<quorate_client::table::Decimal>); is!(dates, &Option<quorate_client::table::DateOrder>); is!(encoding, &Option<String>); is!(texts, &Vec<String>); is!(rowless, &bool); is!(vector, &Vec<String>); is!(sheet, &Option<String>); } } }
};
const _: () = { use quorate_client::table::Reading as This;
    fn shape(value: &This) { match value { This::Whole {} => {} This::ByRow {} => {} This::ByCell {} => {} } }
};
const _: () = { use quorate_client::table::Stamp as This;
    fn shape(value: &This) { match value { This { date, time } => { is!(date, &_); is!(time, &Option<_>); } } }
};
const _: () = { use quorate_client::table::Table as This;
    fn adapt(a0: &mut This, a1: &quorate_client::table::OwnColumns) { is!(<This>::adapt(a0, a1), Result<(), quorate_client::learn::LearnError>); }
    fn add_derived_columns(a0: &mut This, a1: &[quorate_protocols::workload::Column]) { is!(<This>::add_derived_columns(a0, a1), ()); }
    fn at(a0: &This, a1: usize, a2: usize, a3: &str) { is!(<This>::at(a0, a1, a2, a3), quorate_client::learn::LearnError); }
    fn cell(a0: &This, a1: usize, a2: usize) { is!(<This>::cell(a0, a1, a2), quorate_client::table::Cell<'_>); }
    fn complete(a0: &mut This, a1: &This) { is!(<This>::complete(a0, a1), ()); }
    fn count_shared_columns(a0: &This, a1: &This) { is!(<This>::count_shared_columns(a0, a1), usize); }
    fn count_shared_rows(a0: &This, a1: &This) { is!(<This>::count_shared_rows(a0, a1), usize); }
    fn dates(a0: &This, a1: usize) { is!(<This>::dates(a0, a1), Result<quorate_client::table::Dates<'_>, quorate_client::learn::LearnError>); }
    fn decimal(a0: &This) { is!(<This>::decimal(a0), quorate_client::table::Decimal); }
    fn difference(a0: &This, a1: &This) { is!(<This>::difference(a0, a1), quorate_client::table::Difference); }
    fn doubt(a0: &This, a1: &quorate_protocols::workload::Column) { is!(<This>::doubt(a0, a1), Option<String>); }
    fn encode_copy(a0: &This) { let _: &dyn Iterator<Item = Vec<u8>> = &<This>::encode_copy(a0); }
    fn evidence(a0: &This, a1: usize) { is!(<This>::evidence(a0, a1), quorate_client::table::NumberFormatEvidence); }
    fn folds(a0: &This) { is!(<This>::folds(a0), Result<Vec<u32>, quorate_client::learn::LearnError>); }
    fn has_dates(a0: &This, a1: usize) { is!(<This>::has_dates(a0, a1), bool); }
    fn hash_copy(a0: &This) { is!(<This>::hash_copy(a0), quorate_crypto::merkle::Hash); }
    fn header(a0: &This) { is!(<This>::header(a0), &[String]); }
    fn line(a0: &This, a1: usize) { is!(<This>::line(a0, a1), u64); }
    fn notes(a0: &This) { is!(<This>::notes(a0), &[String]); }
    fn numbers(a0: &This, a1: usize) { is!(<This>::numbers(a0, a1), Result<quorate_client::table::ColumnNumbers<'_>, quorate_client::learn::LearnError>); }
    fn of_rows<'a>(a0: Vec<String>, a1: usize, a2: &quorate_client::table::ReadOptions, a3: impl Fn(usize) -> Vec<quorate_client::table::Cell<'a>>) { is!(<This>::of_rows(a0, a1, a2, a3), Result<This, quorate_client::learn::LearnError>); }
    fn options(a0: &This) { is!(<This>::options(a0), &quorate_client::table::ReadOptions); }
    fn parse(a0: &[u8]) { is!(<This>::parse(a0), Result<This, quorate_client::learn::LearnError>); }
    fn parse_with(a0: &[u8], a1: &quorate_client::table::ReadOptions) { is!(<This>::parse_with(a0, a1), Result<This, quorate_client::learn::LearnError>); }
    fn plain(a0: &This, a1: usize, a2: usize) { is!(<This>::plain(a0, a1, a2), String); }
    fn pooled(a0: &This, a1: usize, a2: usize) { is!(<This>::pooled(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
    fn position(a0: &This, a1: &str) { is!(<This>::position(a0, a1), Result<usize, quorate_client::learn::LearnError>); }
    fn read(a0: &std::path::Path) { is!(<This>::read(a0), Result<This, quorate_client::learn::LearnError>); }
    fn read_columns(a0: &std::path::Path, a1: &quorate_client::table::ReadOptions) { is!(<This>::read_columns(a0, a1), Result<This, quorate_client::learn::LearnError>); }
    fn read_stored(a0: &std::path::Path, a1: &quorate_client::table::ReadOptions) { is!(<This>::read_stored(a0, a1), Result<Option<This>, quorate_client::learn::LearnError>); }
    fn read_with(a0: &std::path::Path, a1: &quorate_client::table::ReadOptions) { is!(<This>::read_with(a0, a1), Result<This, quorate_client::learn::LearnError>); }
    fn rows(a0: &This) { is!(<This>::rows(a0), usize); }
    fn source_position(a0: &This, a1: &str) { is!(<This>::source_position(a0, a1), Result<usize, quorate_client::learn::LearnError>); }
    fn text(a0: &This, a1: usize, a2: usize) { is!(<This>::text(a0, a1, a2), &str); }
    fn warn_of_local_times(a0: &This, a1: &[quorate_protocols::workload::Column]) { is!(<This>::warn_of_local_times(a0, a1), Vec<String>); }
    fn without_removed(a0: This, a1: &This, a2: usize) { is!(<This>::without_removed(a0, a1, a2), This); }
    fn without_rows(a0: This) { is!(<This>::without_rows(a0), This); }
};
const _: () = { use quorate_client::table::TableCopyDecoder as This;
    fn finish(a0: This, a1: &quorate_client::table::ReadOptions) { is!(<This>::finish(a0, a1), Result<quorate_client::table::Table, quorate_client::learn::LearnError>); }
    fn has_columns_of(a0: &This, a1: &quorate_client::table::Table) { is!(<This>::has_columns_of(a0, a1), bool); }
    fn push(a0: &mut This, a1: &[u8]) { is!(<This>::push(a0, a1), ()); }
};
const _: () = { use quorate_client::table::TableOrigin as This;
    fn columns(a0: &This, a1: &quorate_client::table::ReadOptions) { is!(<This>::columns(a0, a1), Result<quorate_client::table::Table, quorate_client::learn::LearnError>); }
    fn file(a0: &This) { is!(<This>::file(a0), Option<&std::path::Path>); }
    fn read(a0: &This, a1: &quorate_client::table::ReadOptions) { is!(<This>::read(a0, a1), Result<quorate_client::table::Table, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This::File { 0: f0 } => { is!(f0, &std::path::PathBuf); } This::Program { 0: f0 } => { is!(f0, &std::sync::Arc<dyn Fn(&quorate_client::table::ReadOptions) -> Result<quorate_client::table::Table, quorate_client::learn::LearnError> + Send + Sync>); } } }
};
const _: () = { use quorate_client::table::VectorFile as This;
    fn encode_next(a0: &mut This, a1: bool, a2: &quorate_protocols::job::Manifest, a3: u64) { is!(<This>::encode_next(a0, a1, a2, a3), Result<Option<quorate_client::table::EncodedLine>, quorate_client::values::Unfit>); }
    fn has_names(a0: This) { is!(<This>::has_names(a0), Result<bool, quorate_client::learn::LearnError>); }
    fn name(a0: &This) { is!(<This>::name(a0), &str); }
    fn next(a0: &mut This, a1: bool, a2: bool) { is!(<This>::next(a0, a1, a2), Result<Option<(u64, _)>, quorate_client::values::Unfit>); }
    fn open(a0: &std::path::Path, a1: &quorate_client::table::ReadOptions, a2: u64) { is!(<This>::open(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
    fn width(a0: &mut This) { is!(<This>::width(a0), Result<Option<u64>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::table::exact_number as This;
    fn exact_number(a0: &str) { is!(This(a0), Option<f64>); }
};
const _: () = { use quorate_client::table::is_missing as This;
    fn is_missing(a0: &str) { is!(This(a0), bool); }
};
const _: () = { use quorate_client::table::number as This;
    fn number(a0: &str) { is!(This(a0), Option<f64>); }
};
const _: () = { use quorate_client::table::spreadsheet_text as This;
    fn spreadsheet_text(a0: &str) { is!(This(a0), std::borrow::Cow<'_, str>); }
};
const _: () = { use quorate_client::table::stamp as This;
    fn stamp(a0: &str, a1: Option<quorate_client::table::DateOrder>) { is!(This(a0, a1), Option<quorate_client::table::Stamp>); }
};
const _: () = { use quorate_client::table::time_in_zone as This;
    fn time_in_zone(a0: i64, a1: Option<&str>) { is!(This(a0, a1), Option<String>); }
};
const _: () = { use quorate_client::table::to_numpy as This;
    fn to_numpy(a0: &[f64]) { is!(This(a0), Vec<u8>); }
};
const _: () = { use quorate_client::table_memory::CopyErasureReceipt as This;
    fn shape(value: &This) { match value { This { party, at_ms, erased, remaining, .. } => { is!(party, &quorate_protocols::ids::Name); is!(at_ms, &u64); is!(erased, &Vec<quorate_client::table_memory::StoredTableCopy>); is!(remaining, &Vec<quorate_client::table_memory::StoredTableCopy>); } } }
};
const _: () = { use quorate_client::table_memory::CopySelection as This;
    fn shape(value: &This) { match value { This { data_set, keeps_latest, abandons_jobs, containing, .. } => { is!(data_set, &Option<quorate_protocols::ids::Name>); is!(keeps_latest, &bool); is!(abandons_jobs, &bool); is!(containing, &Option<quorate_client::table_memory::CustomerSelector>); } } }
};
const _: () = { use quorate_client::table_memory::SearchedTableCopy as This;
    fn shape(value: &This) { match value { This { copy, matching_rows, .. } => { is!(copy, &quorate_client::table_memory::StoredTableCopy); is!(matching_rows, &Option<usize>); } } }
};
const _: () = { use quorate_client::table_memory::StoredTableCopy as This;
    fn shape(value: &This) { match value { This { data_set, version, rows, columns, supplied_ms, unfinished_jobs, .. } => { is!(data_set, &String); is!(version, &u32); is!(rows, &Option<usize>); is!(columns, &usize); is!(supplied_ms, &u64); is!(unfinished_jobs, &Vec<String>); } } }
};
const _: () = { use quorate_client::table_memory::erase_copies as This;
    fn erase_copies(a0: &quorate_client::store::Store, a1: &quorate_protocols::ids::Name, a2: &quorate_client::table_memory::CopySelection) { is!(output(This(a0, a1, a2)), anyhow::Result<quorate_client::table_memory::CopyErasureReceipt>); }
};
const _: () = { use quorate_client::table_memory::list_copies as This;
    fn list_copies(a0: &quorate_client::store::Store, a1: &quorate_protocols::ids::Name) { is!(output(This(a0, a1)), anyhow::Result<Vec<quorate_client::table_memory::StoredTableCopy>>); }
};
const _: () = { use quorate_client::table_memory::search_copies as This;
    fn search_copies(a0: &quorate_client::store::Store, a1: &quorate_protocols::ids::Name, a2: &quorate_client::table_memory::CustomerSelector) { is!(output(This(a0, a1, a2)), anyhow::Result<Vec<quorate_client::table_memory::SearchedTableCopy>>); }
};
const _: () = { use quorate_client::trainer::VectorTrainer as This;
    fn shape<F>(value: &This<F>) { match value { This { 0: f0 } => { is!(f0, &F); } } }
};
const _: () = { use quorate_client::trainer::refuse_lost as This;
    fn refuse_lost(a0: &[quorate_client::learn::data::UnusableValues], a1: f64) { is!(This(a0, a1), anyhow::Result<()>); }
};
const _: () = { use quorate_client::transport::Ask as This;
    fn delete(a0: String) { is!(<This>::delete(a0), This); }
    fn get(a0: String) { is!(<This>::get(a0), This); }
    fn post(a0: String, a1: Vec<u8>) { is!(<This>::post(a0, a1), This); }
    fn vertical_view(a0: String, a1: quorate_client::api::VerticalQuery) { is!(<This>::vertical_view(a0, a1), This); }
    fn view(a0: String, a1: quorate_client::api::ViewQuery) { is!(<This>::view(a0, a1), This); }
    fn view_with_sum(a0: String, a1: quorate_client::api::ViewQuery) { is!(<This>::view_with_sum(a0, a1), This); }
    fn with_chunks(a0: This) { is!(<This>::with_chunks(a0), This); }
    fn with_header(a0: This, a1: &'static str, a2: String) { is!(<This>::with_header(a0, a1, a2), This); }
};
const _: () = { use quorate_client::transport::CallError as This;
    fn bad_answer(a0: &str, a1: &quorate_protocols::rejection::Rejection) { is!(<This>::bad_answer(a0, a1), This); }
    fn is(a0: &This, a1: quorate_protocols::rejection::Code) { is!(<This>::is(a0, a1), bool); }
    fn is_transient(a0: &This) { is!(<This>::is_transient(a0), bool); }
    fn of_bulk(a0: &str, a1: quorate_client::blob::BlobError) { is!(<This>::of_bulk(a0, a1), Result<This, quorate_client::blob::BlobError>); }
    fn shape(value: &This) { match value { This::Refused { peer, status, problem } => { is!(peer, &String); is!(status, &u16); is!(problem, &quorate_client::api::ProblemBody); } This::Unreachable { peer, why } => { is!(peer, &String); is!(why, &String); } This::BadAnswer { peer, why } => { is!(peer, &String); is!(why, &String); } _other => {} } }
};
const _: () = { use quorate_client::transport::TOKEN_EXPIRED as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_client::transport::Transport as This;
    fn client(a0: &This) { is!(<This>::client(a0), &reqwest::Client); }
    fn connections(a0: &This) { is!(<This>::connections(a0), &quorate_client::connections::Connections); }
    fn create_job(a0: &This, a1: &str, a2: &impl quorate_protocols::json::JobRequest) { is!(output(<This>::create_job(a0, a1, a2)), Result<quorate_crypto::merkle::Hash, quorate_client::transport::CallError>); }
    fn insist(a0: &This, a1: &str, a2: &quorate_client::transport::Ask, a3: usize) { is!(output(<This>::insist(a0, a1, a2, a3)), Result<_, quorate_client::transport::CallError>); }
    fn insist_streamed(a0: &This, a1: &str, a2: &quorate_client::transport::Ask, a3: usize) { is!(output(<This>::insist_streamed(a0, a1, a2, a3)), Result<(_, Option<quorate_client::blob::BlobStream>), quorate_client::transport::CallError>); }
    fn new(a0: std::time::Duration) { is!(<This>::new(a0), Result<This, quorate_client::transport::CallError>); }
    fn once(a0: &This, a1: &str, a2: &quorate_client::transport::Ask, a3: usize) { is!(output(<This>::once(a0, a1, a2, a3)), Result<_, quorate_client::transport::CallError>); }
    fn patience(a0: &This) { is!(<This>::patience(a0), std::time::Duration); }
    fn telling(a0: This, a1: impl Fn(&quorate_client::transport::CallError) + Send + Sync + 'static) { is!(<This>::telling(a0, a1), This); }
};
const _: () = { use quorate_client::transport::client_builder as This;
    fn client_builder() { is!(This(), reqwest::ClientBuilder); }
};
const _: () = { use quorate_client::transport::proxied as This;
    fn proxied(a0: reqwest::ClientBuilder) { is!(This(a0), reqwest::ClientBuilder); }
};
const _: () = { use quorate_client::transport::stay_here as This;
    fn stay_here() { is!(This(), ()); }
};
const _: () = { use quorate_client::transport::use_proxy as This;
    fn use_proxy(a0: &str) { is!(This(a0), Result<(), quorate_client::transport::CallError>); }
};
const _: () = { use quorate_client::values::EncodedVector as This;
    fn into_contribution(a0: This, a1: &quorate_protocols::job::Manifest) { is!(<This>::into_contribution(a0, a1), Result<quorate_protocols::payload::Contribution, quorate_client::values::ValueError>); }
    fn numbers(a0: &This) { is!(<This>::numbers(a0), quorate_client::numbers::VectorDigest); }
    fn shape(value: &This) { match value { This::Plaintext { 0: f0, 1: f1 } => { is!(f0, &zeroize::Zeroizing<Vec<u8>>); is!(f1, &quorate_client::numbers::VectorDigest); } This::Values { 0: f0, 1: f1 } => { is!(f0, &quorate_protocols::payload::Contribution); is!(f1, &quorate_client::numbers::VectorDigest); } } }
    fn zeros(a0: u64, a1: Option<quorate_client::numbers::VectorDigest>) { is!(<This>::zeros(a0, a1), This); }
};
const _: () = { use quorate_client::values::Unfit as This;
    fn new(a0: impl Into<anyhow::Error>, a1: &quorate_client::values::VectorValues<'_>) { is!(<This>::new(a0, a1), This); }
    fn shape(value: &This) { match value { This { why, numbers, root } => { is!(why, &anyhow::Error); is!(numbers, &quorate_client::numbers::VectorDigest); is!(root, &Option<quorate_crypto::merkle::Hash>); } } }
    fn within(a0: This, a1: &str) { is!(<This>::within(a0, a1), This); }
};
const _: () = { use quorate_client::values::ValueError as This;
    fn shape(value: &This) { match value { This::NoVectors {} => {} This::Length { expected, got } => { is!(expected, &u64); is!(got, &usize); } This::NotWhole { 0: f0, 1: f1 } => { is!(f0, &usize); is!(f1, &f64); } This::Beyond { index, value, limit, setting } => { is!(index, &usize); is!(value, &f64); is!(limit, &f64); is!(setting, &&'static str); } This::NotANumber { 0: f0 } => { is!(f0, &usize); } This::Rows { rows, max } => { is!(rows, &u64); is!(max, &u64); } This::Codec { 0: f0 } => { is!(f0, &quorate_crypto::fixed::CodecError); } _other => {} } }
};
const _: () = { use quorate_client::values::VectorLayout as This;
    fn new(a0: u32, a1: Option<quorate_client::values::VectorValues<'_>>) { is!(<This>::new(a0, a1), This); }
};
const _: () = { use quorate_client::values::VectorValues as This;
    fn check_kind(a0: &This<'_>, a1: &quorate_protocols::job::Manifest, a2: u64) { is!(<This<'_>>::check_kind(a0, a1, a2), Result<(), quorate_client::values::ValueError>); }
    fn contribution(a0: &This<'_>, a1: &quorate_protocols::job::Manifest, a2: u64) { is!(<This<'_>>::contribution(a0, a1, a2), Result<quorate_protocols::payload::Contribution, quorate_client::values::ValueError>); }
    fn give(a0: &This<'_>, a1: &quorate_protocols::job::Manifest, a2: u64) { is!(<This<'_>>::give(a0, a1, a2), Result<quorate_client::values::EncodedVector, quorate_client::values::Unfit>); }
    fn give_with_layout(a0: &This<'_>, a1: &quorate_protocols::job::Manifest, a2: u64, a3: quorate_client::values::VectorLayout) { is!(<This<'_>>::give_with_layout(a0, a1, a2, a3), Result<quorate_client::values::EncodedVector, quorate_client::values::Unfit>); }
    fn is_empty(a0: &This<'_>) { is!(<This<'_>>::is_empty(a0), bool); }
    fn len(a0: &This<'_>) { is!(<This<'_>>::len(a0), usize); }
    fn shape<'a>(value: &This<'a>) { match value { This::Integers { 0: f0 } => { is!(f0, &&'a [i64]); } This::Singles { 0: f0 } => { is!(f0, &&'a [f32]); } This::Doubles { 0: f0 } => { is!(f0, &&'a [f64]); } } }
};
const _: () = { use quorate_client::values::unlimited_root as This;
    fn unlimited_root(a0: &quorate_protocols::job::Manifest, a1: u64, a2: &[i64]) { is!(This(a0, a1, a2), Option<quorate_crypto::merkle::Hash>); }
};
const _: () = { use quorate_client::vectors::Real as This;
    fn near<Implementor: This>(a0: f64) { is!(<Implementor as This>::near(a0), Implementor); }
    fn values<Implementor: This>(a0: &[Implementor]) { is!(<Implementor as This>::values(a0), quorate_client::values::VectorValues<'_>); }
};
const _: () = { use quorate_client::vectors::answer_to_bulk as This;
    fn answer_to_bulk(a0: &'static dyn quorate_crypto::sum::SumScheme, a1: quorate_crypto::sum::SumContext, a2: quorate_crypto::threshold::KeySecret, a3: (&quorate_client::store::Blobs, &str)) { is!(output(This(a0, a1, a2, a3)), Result<quorate_client::blob::Blob, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::vectors::forget_trees as This;
    fn forget_trees(a0: &str) { is!(This(a0), quorate_client::store::Batch); }
};
const _: () = { use quorate_client::vectors::key_to_reader as This;
    fn key_to_reader(a0: &'static dyn quorate_crypto::sum::SumScheme, a1: quorate_crypto::sum::SumContext, a2: Vec<(quorate_crypto::keys::SharedKey, quorate_crypto::sum::Nonce)>, a3: (&quorate_client::store::Blobs, &str)) { is!(output(This(a0, a1, a2, a3)), Result<quorate_client::blob::BlobReader, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::vectors::load_state as This;
    fn load_state(a0: &quorate_client::store::Store, a1: &str, a2: &quorate_protocols::job::Manifest, a3: &quorate_client::blob::BlobReader) { is!(output(This(a0, a1, a2, a3)), Result<std::sync::Arc<quorate_protocols::model::ModelState>, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::vectors::mask_to_bulk as This;
    fn mask_to_bulk(a0: &'static dyn quorate_crypto::sum::SumScheme, a1: quorate_crypto::sum::SumContext, a2: quorate_crypto::threshold::KeySecret, a3: &quorate_client::blob::BlobReader, a4: (&quorate_client::store::Blobs, &str)) { is!(output(This(a0, a1, a2, a3, a4)), Result<quorate_client::blob::Blob, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::vectors::opening_context as This;
    fn opening_context<'a>(a0: &quorate_protocols::job::Manifest, a1: Option<&quorate_protocols::round::keying::JobKey>, a2: u32, a3: quorate_crypto::sum::Label, a4: impl Iterator<Item = &'a quorate_protocols::ids::Name>) { is!(This(a0, a1, a2, a3, a4), Result<quorate_crypto::sum::SumContext, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_client::vectors::read_means as This;
    fn read_means<T: quorate_client::vectors::Real>(a0: &quorate_protocols::job::Manifest, a1: u32, a2: usize, a3: &quorate_client::blob::BlobReader, a4: &mut [T]) { is!(output(This::<T>(a0, a1, a2, a3, a4)), Result<u64, quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::vectors::store_job_state as This;
    fn store_job_state(a0: &quorate_client::store::Store, a1: (&str, &str), a2: &quorate_protocols::job::Manifest, a3: &std::sync::Arc<quorate_protocols::model::ModelState>) { is!(output(This(a0, a1, a2, a3)), Result<(quorate_client::blob::Blob, quorate_client::store::Batch), quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::vectors::store_state as This;
    fn store_state(a0: &quorate_client::store::Store, a1: (&str, &str), a2: &std::sync::Arc<quorate_protocols::model::ModelState>, a3: &quorate_protocols::model::ModelState) { is!(output(This(a0, a1, a2, a3)), Result<(quorate_client::blob::Blob, quorate_client::store::Batch), quorate_client::engine::EngineError>); }
};
const _: () = { use quorate_client::vertical::block::features as This;
    fn features(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::Block, a2: &[usize], a3: &[bool]) { is!(This(a0, a1, a2, a3), Result<quorate_protocols::fedv::linear::PartyFeatures, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::block::fill_targets as This;
    fn fill_targets(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::VerticalSpec, a2: &[usize]) { is!(This(a0, a1, a2), Result<(quorate_protocols::fedv::linear::Targets, Vec<bool>), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::block::losses as This;
    fn losses(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::Block) { is!(This(a0, a1), Result<Vec<quorate_client::learn::data::UnusableValues>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::block::model_features as This;
    fn model_features(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::VerticalSpec, a2: &quorate_protocols::workload::Block, a3: &[usize]) { is!(This(a0, a1, a2, a3), Result<quorate_protocols::fedv::linear::PartyFeatures, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::block::standards as This;
    fn standards(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::Column, a2: &[usize]) { is!(This(a0, a1, a2), Result<Option<(f64, f64)>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::block::targets as This;
    fn targets(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::VerticalSpec, a2: &[usize]) { is!(This(a0, a1, a2), Result<(quorate_protocols::fedv::linear::Targets, Vec<bool>), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::fit::classified as This;
    fn classified(a0: quorate_protocols::workload::VerticalModel, a1: &[Vec<f64>], a2: &[usize]) { is!(This(a0, a1, a2), (f64, f64)); }
};
const _: () = { use quorate_client::vertical::fit::decisions as This;
    fn decisions(a0: &quorate_protocols::workload::VerticalSpec, a1: &[i64], a2: usize) { is!(This(a0, a1, a2), Vec<Vec<f64>>); }
};
const _: () = { use quorate_client::vertical::fit::explained as This;
    fn explained(a0: &[f64], a1: &[f64]) { is!(This(a0, a1), f64); }
};
const _: () = { use quorate_client::vertical::fit::held_out as This;
    fn held_out(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::VerticalSpec, a2: u32, a3: u64) { is!(This(a0, a1, a2, a3), Result<(f64, f64), quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::fit::metrics as This;
    fn metrics(a0: &quorate_protocols::workload::VerticalSpec, a1: &[i64], a2: &[usize]) { is!(This(a0, a1, a2), (f64, f64)); }
};
const _: () = { use quorate_client::vertical::identify::CaseRule as This;
    fn shape(value: &This) { match value { This::Keep {} => {} This::Lower {} => {} } }
};
const _: () = { use quorate_client::vertical::identify::Characters as This;
    fn shape(value: &This) { match value { This::All {} => {} This::Alphanumeric {} => {} This::Digits {} => {} } }
};
const _: () = { use quorate_client::vertical::identify::ColumnRule as This;
    fn apply(a0: &This, a1: &str) { is!(<This>::apply(a0, a1), zeroize::Zeroizing<String>); }
    fn shape(value: &This) { match value { This { column, case, characters } => { is!(column, &String); is!(case, &quorate_client::vertical::identify::CaseRule); is!(characters, &quorate_client::vertical::identify::Characters); } } }
};
const _: () = { use quorate_client::vertical::identify::IdentifierRule as This;
    fn fields(a0: &This, a1: &quorate_client::table::Table) { is!(<This>::fields(a0, a1), Result<Vec<Vec<zeroize::Zeroizing<String>>>, quorate_client::learn::LearnError>); }
    fn identifiers(a0: &This, a1: &quorate_client::table::Table) { is!(<This>::identifiers(a0, a1), Result<Vec<Option<quorate_crypto::psi::IdentifierHash>>, quorate_client::learn::LearnError>); }
    fn of(a0: &quorate_protocols::workload::VerticalSpec) { is!(<This>::of(a0), This); }
    fn of_columns(a0: &[String]) { is!(<This>::of_columns(a0), This); }
    fn shape(value: &This) { match value { This { columns } => { is!(columns, &Vec<quorate_client::vertical::identify::ColumnRule>); } } }
};
const _: () = { use quorate_client::vertical::identify::MAX_COLUMNS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_client::vertical::identify::lost_zeros as This;
    fn lost_zeros(a0: &quorate_client::table::Table, a1: &str) { is!(This(a0, a1), Option<String>); }
};
const _: () = { use quorate_client::vertical::part::document as This;
    fn document(a0: &quorate_protocols::job::Manifest, a1: &quorate_protocols::workload::VerticalSpec, a2: &quorate_protocols::ids::Name, a3: (&quorate_client::table::Table, &[u32]), a4: &quorate_protocols::fedv::linear::PartyWeights) { is!(This(a0, a1, a2, a3, a4), Result<serde_json::Value, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::part::outputs as This;
    fn outputs(a0: &quorate_protocols::workload::VerticalSpec) { is!(This(a0), Vec<String>); }
};
const _: () = { use quorate_client::vertical::plaintext_reference::JoinedRows as This;
    fn scores(a0: &This<'_>, a1: &[quorate_protocols::fedv::linear::PartyWeights], a2: &[u32]) { is!(<This<'_>>::scores(a0, a1, a2), Vec<i64>); }
    fn shape<'a>(value: &This<'a>) { match value { This { spec, blocks, targets, trained } => { is!(spec, &&'a quorate_protocols::workload::VerticalSpec); is!(blocks, &&'a [quorate_protocols::fedv::linear::PartyFeatures]); is!(targets, &&'a quorate_protocols::fedv::linear::Targets); is!(trained, &&'a [u32]); } } }
    fn simulate(a0: &This<'_>, a1: u64) { is!(<This<'_>>::simulate(a0, a1), Result<Vec<quorate_protocols::fedv::linear::PartyWeights>, quorate_crypto::dp::DpError>); }
    fn step(a0: &This<'_>, a1: &mut [quorate_protocols::fedv::linear::PartyWeights], a2: &[u32], a3: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(<This<'_>>::step(a0, a1, a2, a3), Result<(), quorate_crypto::dp::DpError>); }
    fn train(a0: &This<'_>, a1: &quorate_client::vertical::plaintext_reference::Seeds<'_>) { is!(<This<'_>>::train(a0, a1), Result<Vec<quorate_protocols::fedv::linear::PartyWeights>, quorate_crypto::dp::DpError>); }
};
const _: () = { use quorate_client::vertical::plaintext_reference::Seeds as This;
    fn shape<'a>(value: &This<'a>) { match value { This { weights, order, noise } => { is!(weights, &&'a [quorate_crypto::secret::Secret<[u8; 32]>]); is!(order, &&'a dyn Fn(u32) -> quorate_crypto::secret::Secret<[u8; 32]>); is!(noise, &&'a dyn Fn(u32, u32) -> quorate_crypto::secret::Secret<[u8; 32]>); } } }
};
const _: () = { use quorate_client::vertical::replay::VerticalReplay as This;
    fn shape(value: &This) { match value { This { party, rows, weights, orders, noise } => { is!(party, &quorate_protocols::ids::Name); is!(rows, &Vec<u32>); is!(weights, &quorate_protocols::json::Hex32); is!(orders, &Vec<quorate_protocols::json::Hex32>); is!(noise, &Vec<Vec<quorate_protocols::json::Hex32>>); } } }
};
const _: () = { use quorate_client::vertical::replay::VerticalReplayResult as This;
    fn shape(value: &This) { match value { This { rows, weights } => { is!(rows, &usize); is!(weights, &Vec<quorate_crypto::merkle::Hash>); } } }
};
const _: () = { use quorate_client::vertical::replay::join as This;
    fn join(a0: &quorate_client::vertical::identify::IdentifierRule, a1: &[&quorate_client::table::Table]) { is!(This(a0, a1), Result<Vec<Vec<usize>>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::replay::model_hash as This;
    fn model_hash(a0: &[quorate_crypto::merkle::Hash]) { is!(This(a0), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_client::vertical::replay::repeat as This;
    fn repeat(a0: &quorate_protocols::workload::VerticalSpec, a1: &std::collections::BTreeMap<quorate_protocols::ids::Name, (quorate_client::table::Table, quorate_client::vertical::replay::VerticalReplay)>) { is!(This(a0, a1), Result<quorate_client::vertical::replay::VerticalReplayResult, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::rows::OwnRows as This;
    fn new(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::VerticalSpec, a2: &quorate_protocols::ids::Name) { is!(<This>::new(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
    fn place(a0: &This, a1: u32) { is!(<This>::place(a0, a1), u32); }
    fn shape(value: &This) { match value { This { identifiers, notes, .. } => { is!(identifiers, &Vec<Option<quorate_crypto::psi::IdentifierHash>>); is!(notes, &Vec<String>); } } }
};
const _: () = { use quorate_client::vertical::trees::LastModel as This;
    fn score(a0: &This, a1: &quorate_client::table::Table, a2: &[quorate_protocols::workload::Column], a3: (&[usize], &[f64])) { is!(<This>::score(a0, a1, a2, a3), Result<Vec<f64>, quorate_client::learn::LearnError>); }
    fn shape(value: &This) { match value { This { gain, .. } => { is!(gain, &Option<quorate_client::vertical::trees::LastModelGain>); } } }
    fn train(a0: &quorate_client::table::Table, a1: &quorate_protocols::workload::VerticalSpec, a2: (&[usize], &[f64])) { is!(<This>::train(a0, a1, a2), Result<This, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::trees::LastModelGain as This;
    fn shape(value: &This) { match value { This { metric, own, joint } => { is!(metric, &String); is!(own, &f64); is!(joint, &f64); } } }
};
const _: () = { use quorate_client::vertical::trees::OTHERS as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_client::vertical::trees::TreePart as This;
    fn document(a0: &This, a1: &quorate_protocols::job::Manifest) { is!(<This>::document(a0, a1), Result<serde_json::Value, quorate_client::learn::LearnError>); }
    fn explain(a0: &This, a1: &quorate_client::table::Table, a2: &[usize], a3: &[f64]) { is!(<This>::explain(a0, a1, a2, a3), Result<quorate_client::vertical::trees::TreeReasons, quorate_client::learn::LearnError>); }
    fn hash(a0: &This) { is!(<This>::hash(a0), quorate_crypto::merkle::Hash); }
    fn shape(value: &This) { match value { This { spec, party, authorities, trees, revealed, last } => { is!(spec, &quorate_protocols::workload::VerticalSpec); is!(party, &quorate_protocols::ids::Name); is!(authorities, &Vec<quorate_protocols::ids::Name>); is!(trees, &Vec<quorate_protocols::fedv::trees::grow::DrawnTree>); is!(revealed, &Vec<(String, f64)>); is!(last, &Option<quorate_client::vertical::trees::LastModel>); } } }
};
const _: () = { use quorate_client::vertical::trees::TreeReasons as This;
    fn shape(value: &This) { match value { This { features, rows } => { is!(features, &Vec<String>); is!(rows, &Vec<Vec<f64>>); } } }
};
const _: () = { use quorate_client::vertical::trees::find_revealed as This;
    fn find_revealed(a0: &[quorate_protocols::workload::Column], a1: &[quorate_protocols::fedv::trees::grow::TreeColumn], a2: &[i64]) { is!(This(a0, a1, a2), Vec<(String, f64)>); }
};
const _: () = { use quorate_client::vertical::trees::hash_rows as This;
    fn hash_rows(a0: &[quorate_protocols::fedv::trees::grow::TreeColumn], a1: Option<&quorate_protocols::fedv::linear::Targets>) { is!(This(a0, a1), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_client::vertical::trees::read_columns as This;
    fn read_columns(a0: &quorate_client::table::Table, a1: &[quorate_protocols::workload::Column], a2: &[usize]) { is!(This(a0, a1, a2), Result<Vec<quorate_protocols::fedv::trees::grow::TreeColumn>, quorate_client::learn::LearnError>); }
};
const _: () = { use quorate_client::vertical::trees::warn_of_rare_class as This;
    fn warn_of_rare_class(a0: &quorate_protocols::workload::VerticalSpec, a1: &quorate_protocols::fedv::linear::Targets, a2: &[bool]) { is!(This(a0, a1, a2), Option<String>); }
};
const _: () = { use quorate_client::vertical::trees::warn_of_revealed as This;
    fn warn_of_revealed(a0: &(String, f64)) { is!(This(a0), String); }
};
const _: () = { use quorate_crypto::baseline::GroupOp as This;
    fn run(a0: This, a1: usize) { is!(<This>::run(a0, a1), ()); }
    fn shape(value: &This) { match value { This::HashToPoint {} => {} This::TwoBase {} => {} This::TwoBaseVartime {} => {} This::VariableBase {} => {} This::FixedBase {} => {} This::Encode {} => {} This::Decode {} => {} This::Add {} => {} This::BatchEncode {} => {} } }
};
const _: () = { use quorate_crypto::baseline::KeystreamAdd as This;
    fn new(a0: quorate_crypto::sum::PadSuite) { is!(<This>::new(a0), This); }
    fn run(a0: &mut This, a1: quorate_crypto::sum::Ring, a2: &[u8], a3: &mut [u8]) { is!(<This>::run(a0, a1, a2, a3), ()); }
};
const _: () = { use quorate_crypto::baseline::ThresholdBaseline as This;
    fn ciphertexts<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::ciphertexts(a0), usize); }
    fn encrypt<Implementor: This>(a0: &Implementor, a1: usize) { is!(<Implementor as This>::encrypt(a0, a1), ()); }
    fn partial<Implementor: This>(a0: &Implementor, a1: usize) { is!(<Implementor as This>::partial(a0, a1), ()); }
};
const _: () = { use quorate_crypto::baseline::threshold as This;
    fn threshold(a0: &str, a1: &[u8], a2: &quorate_crypto::sum::SumShape) { is!(This(a0, a1, a2), Result<Option<Box<dyn quorate_crypto::baseline::ThresholdBaseline>>, quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::bound::BoundError as This;
    fn shape(value: &This) { match value { This::Shape {} => {} This::Limit { limit, most } => { is!(limit, &u64); is!(most, &u64); } This::Malformed {} => {} _other => {} } }
};
const _: () = { use quorate_crypto::bound::BoundSegment as This;
    fn cover(a0: quorate_crypto::sum::Ring, a1: u64, a2: u64) { is!(<This>::cover(a0, a1, a2), Vec<This>); }
    fn shape(value: &This) { match value { This::Norm { words, most } => { is!(words, &u64); is!(most, &u64); } This::Count { most } => { is!(most, &u64); } } }
    fn words(a0: This) { is!(<This>::words(a0), u64); }
};
const _: () = { use quorate_crypto::bound::BoundShape as This;
    fn hash(a0: &This) { is!(<This>::hash(a0), quorate_crypto::merkle::Hash); }
    fn new(a0: quorate_crypto::sum::Ring, a1: quorate_crypto::sum::PadSuite, a2: u32, a3: Vec<quorate_crypto::bound::BoundSegment>) { is!(<This>::new(a0, a1, a2, a3), Result<This, quorate_crypto::bound::BoundError>); }
    fn segments(a0: &This) { is!(<This>::segments(a0), &[quorate_crypto::bound::BoundSegment]); }
    fn vector_bytes(a0: &This) { is!(<This>::vector_bytes(a0), u64); }
};
const _: () = { use quorate_crypto::bound::EXACT_WORDS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_crypto::bound::PadShare as This;
    fn shape(value: &This) { match value { This { sketch, masks } => { is!(sketch, &quorate_crypto::bound::VectorSketch); is!(masks, &quorate_crypto::secret::Secret<[u8; 32]>); } } }
};
const _: () = { use quorate_crypto::bound::ProofDigests as This;
    fn shape(value: &This) { match value { This { witness, polynomial } => { is!(witness, &quorate_crypto::merkle::Hash); is!(polynomial, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_crypto::bound::ProvedVector as This;
    fn shape(value: &This) { match value { This { share, digests, is_within_bound } => { is!(share, &Vec<u8>); is!(digests, &quorate_crypto::bound::ProofDigests); is!(is_within_bound, &bool); } } }
};
const _: () = { use quorate_crypto::bound::SKETCH_BUCKETS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::bound::SKETCH_ROWS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::bound::Sketcher as This;
    fn absorb(a0: &mut This, a1: &[u8]) { is!(<This>::absorb(a0, a1), Result<(), quorate_crypto::bound::BoundError>); }
    fn finish(a0: This) { is!(<This>::finish(a0), Result<quorate_crypto::bound::VectorSketch, quorate_crypto::bound::BoundError>); }
    fn new(a0: &quorate_crypto::bound::BoundShape, a1: &quorate_crypto::merkle::Hash, a2: Vec<i64>) { is!(<This>::new(a0, a1, a2), This); }
};
const _: () = { use quorate_crypto::bound::answer as This;
    fn answer(a0: &quorate_crypto::bound::BoundShape, a1: &quorate_crypto::merkle::Hash, a2: &quorate_crypto::bound::ProofDigests, a3: &quorate_crypto::bound::PadShare) { is!(This(a0, a1, a2, a3), Result<Vec<u8>, quorate_crypto::bound::BoundError>); }
};
const _: () = { use quorate_crypto::bound::digest_proof as This;
    fn digest_proof(a0: &quorate_crypto::bound::BoundShape, a1: &[u8]) { is!(This(a0, a1), Result<quorate_crypto::bound::ProofDigests, quorate_crypto::bound::BoundError>); }
};
const _: () = { use quorate_crypto::bound::is_within_bound as This;
    fn is_within_bound(a0: &quorate_crypto::bound::BoundShape, a1: &quorate_crypto::bound::VectorSketch) { is!(This(a0, a1), bool); }
};
const _: () = { use quorate_crypto::bound::prove as This;
    fn prove(a0: &quorate_crypto::bound::BoundShape, a1: &quorate_crypto::merkle::Hash, a2: (&quorate_crypto::bound::VectorSketch, &[quorate_crypto::bound::PadShare]), a3: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(This(a0, a1, a2, a3), Result<quorate_crypto::bound::ProvedVector, quorate_crypto::bound::BoundError>); }
};
const _: () = { use quorate_crypto::bound::sketch_pad as This;
    fn sketch_pad(a0: &quorate_crypto::bound::BoundShape, a1: &quorate_crypto::merkle::Hash, a2: quorate_crypto::fe::keystream::Keystream) { is!(This(a0, a1, a2), Result<quorate_crypto::bound::VectorSketch, quorate_crypto::bound::BoundError>); }
};
const _: () = { use quorate_crypto::bound::verify as This;
    fn verify(a0: &quorate_crypto::bound::BoundShape, a1: &quorate_crypto::merkle::Hash, a2: (&quorate_crypto::bound::VectorSketch, &[u8]), a3: &[Vec<u8>]) { is!(This(a0, a1, a2, a3), Result<bool, quorate_crypto::bound::BoundError>); }
};
const _: () = { use quorate_crypto::dlog::BabySteps as This;
    fn solve_vartime(a0: &This, a1: &[curve25519_dalek::ristretto::RistrettoPoint], a2: i64) { is!(<This>::solve_vartime(a0, a1, a2), Vec<Option<i64>>); }
};
const _: () = { use quorate_crypto::dlog::MAX_STEPS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_crypto::dlog::WIDTH as This;
    fn constant() { is!(&This, &i64); }
};
const _: () = { use quorate_crypto::dlog::steps as This;
    fn steps(a0: i64) { is!(This(a0), u64); }
};
const _: () = { use quorate_crypto::dlog::table as This;
    fn table() { is!(This(), &'static quorate_crypto::dlog::BabySteps); }
};
const _: () = { use quorate_crypto::dp::DiscreteGaussian as This;
    fn new(a0: quorate_crypto::dp::Ratio) { is!(<This>::new(a0), Result<This, quorate_crypto::dp::DpError>); }
};
const _: () = { use quorate_crypto::dp::DiscreteLaplace as This;
    fn new(a0: quorate_crypto::dp::Ratio) { is!(<This>::new(a0), Result<This, quorate_crypto::dp::DpError>); }
};
const _: () = { use quorate_crypto::dp::DpError as This;
    fn shape(value: &This) { match value { This::NotPositive {} => {} This::TooPrecise { 0: f0 } => { is!(f0, &u32); } This::TooWide { 0: f0 } => { is!(f0, &u32); } This::NoShares {} => {} This::OutOfRange {} => {} This::RingTooSmall { 0: f0 } => { is!(f0, &u32); } _other => {} } }
};
const _: () = { use quorate_crypto::dp::HadamardRotation as This;
    fn decode(a0: &This, a1: &[i64]) { is!(<This>::decode(a0, a1), Vec<i128>); }
    fn decode_scale_log2(a0: &This, a1: i32) { is!(<This>::decode_scale_log2(a0, a1), i32); }
    fn encode(a0: &This, a1: &[f64], a2: i32) { is!(<This>::encode(a0, a1, a2), Vec<i64>); }
    fn new(a0: [u8; 32], a1: u64) { is!(<This>::new(a0, a1), This); }
    fn padded(a0: &This) { is!(<This>::padded(a0), usize); }
    fn scaled_sensitivity(a0: &This, a1: f64, a2: i32) { is!(<This>::scaled_sensitivity(a0, a1, a2), f64); }
};
const _: () = { use quorate_crypto::dp::PolyaShare as This;
    fn new(a0: quorate_crypto::dp::Ratio, a1: u32) { is!(<This>::new(a0, a1), Result<This, quorate_crypto::dp::DpError>); }
};
const _: () = { use quorate_crypto::dp::Ratio as This;
    fn above(a0: f64, a1: u32) { is!(<This>::above(a0, a1), Result<This, quorate_crypto::dp::DpError>); }
    fn shape(value: &This) { match value { This { num, den } => { is!(num, &u64); is!(den, &u64); } } }
};
const _: () = { use quorate_crypto::dp::account::delta_gaussian as This;
    fn delta_gaussian(a0: f64, a1: f64) { is!(This(a0, a1), f64); }
};
const _: () = { use quorate_crypto::dp::account::delta_zcdp as This;
    fn delta_zcdp(a0: f64, a1: f64) { is!(This(a0, a1), f64); }
};
const _: () = { use quorate_crypto::dp::account::epsilon_gaussian as This;
    fn epsilon_gaussian(a0: f64, a1: f64) { is!(This(a0, a1), f64); }
};
const _: () = { use quorate_crypto::dp::account::epsilon_zcdp as This;
    fn epsilon_zcdp(a0: f64, a1: f64) { is!(This(a0, a1), f64); }
};
const _: () = { use quorate_crypto::dp::account::rho_of_sigma as This;
    fn rho_of_sigma(a0: f64) { is!(This(a0), f64); }
};
const _: () = { use quorate_crypto::dp::account::sigma_for_gaussian as This;
    fn sigma_for_gaussian(a0: f64, a1: u64, a2: f64) { is!(This(a0, a1, a2), f64); }
};
const _: () = { use quorate_crypto::dp::account::sigma_for_zcdp as This;
    fn sigma_for_zcdp(a0: f64, a1: u64, a2: f64) { is!(This(a0, a1, a2), f64); }
};
const _: () = { use quorate_crypto::dp::encode::SumOfCodes as This;
    fn largest_shift(a0: &This) { is!(<This>::largest_shift(a0), Result<i32, quorate_crypto::dp::DpError>); }
    fn local_noise(a0: &This, a1: i32) { is!(<This>::local_noise(a0, a1), Result<quorate_crypto::dp::DiscreteGaussian, quorate_crypto::dp::DpError>); }
    fn local_sigma(a0: &This, a1: i32) { is!(<This>::local_sigma(a0, a1), f64); }
    fn rho(a0: &This, a1: i32, a2: f64) { is!(<This>::rho(a0, a1, a2), f64); }
    fn scaled_sensitivity(a0: &This, a1: i32) { is!(<This>::scaled_sensitivity(a0, a1), f64); }
    fn shape(value: &This) { match value { This { dim, ring_bits, parties, party_norm, clip, sigma, shares } => { is!(dim, &u64); is!(ring_bits, &u32); is!(parties, &u32); is!(party_norm, &f64); is!(clip, &f64); is!(sigma, &f64); is!(shares, &u32); } } }
};
const _: () = { use quorate_crypto::dp::encode::WRAP_DEVIATIONS as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_crypto::dp::encode::ddg_rho as This;
    fn ddg_rho(a0: f64, a1: f64, a2: f64, a3: u32) { is!(This(a0, a1, a2, a3), f64); }
};
const _: () = { use quorate_crypto::dp::encode::scale as This;
    fn scale(a0: u64, a1: i32) { is!(This(a0, a1), f64); }
};
const _: () = { use quorate_crypto::dp::encode::scaled_sensitivity as This;
    fn scaled_sensitivity(a0: u64, a1: i32, a2: f64) { is!(This(a0, a1, a2), f64); }
};
const _: () = { use quorate_crypto::dp::encode::tau as This;
    fn tau(a0: f64, a1: u32) { is!(This(a0, a1), f64); }
};
const _: () = { use quorate_crypto::dp::sample::MAX_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_crypto::dp::sample::MAX_POLYA_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_crypto::fe::KEY as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::fe::MAX_AUTHORITIES as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_crypto::fe::STEPS as This;
    fn constant() { is!(&This, &&[quorate_crypto::sum::Step]); }
};
const _: () = { use quorate_crypto::fe::SUBMIT as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::fe::check_absorbed as This;
    fn check_absorbed(a0: [u32; 2], a1: u32, a2: u32) { is!(This(a0, a1, a2), Result<(), quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::fe::check_keys as This;
    fn check_keys(a0: usize, a1: &quorate_crypto::sum::SumShape, a2: &[quorate_crypto::sum::KeyedNonce<'_>]) { is!(This(a0, a1, a2), Result<(), quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::fe::check_len as This;
    fn check_len(a0: &[u8], a1: usize, a2: usize) { is!(This(a0, a1, a2), Result<(), quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::fe::check_members as This;
    fn check_members(a0: &quorate_crypto::sum::SumShape, a1: u32) { is!(This(a0, a1), Result<(), quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::fe::check_shape as This;
    fn check_shape(a0: &quorate_crypto::sum::SumShape) { is!(This(a0), Result<(), quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::fe::count as This;
    fn count(a0: &core::ops::Range<u64>, a1: &quorate_crypto::sum::SumShape) { is!(This(a0, a1), Result<usize, quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::fe::ddh::DdhMcfe as This;
    fn shape(value: &This) { match value { This {} => {} } }
};
const _: () = { use quorate_crypto::fe::ddh::digits as This;
    fn digits(a0: u64) { is!(This(a0), [i16; 4]); }
};
const _: () = { use quorate_crypto::fe::ddh::digits_of as This;
    fn digits_of(a0: quorate_crypto::sum::Ring) { is!(This(a0), usize); }
};
const _: () = { use quorate_crypto::fe::derive as This;
    fn derive<const N: usize>(a0: &'static [u8], a1: &quorate_crypto::sum::SumContext, a2: &quorate_crypto::sum::KeyedNonce<'_>) where [u8; N]: zeroize::Zeroize { is!(This::<N>(a0, a1, a2), quorate_crypto::secret::Secret<[u8; N]>); }
};
const _: () = { use quorate_crypto::fe::keystream::BLOCK_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::fe::keystream::Keystream as This;
    fn new(a0: quorate_crypto::sum::PadSuite, a1: &[u8; 32]) { is!(<This>::new(a0, a1), This); }
    fn seek(a0: &mut This, a1: u64) { is!(<This>::seek(a0, a1), Result<(), _>); }
    fn write(a0: &mut This, a1: &mut [u8]) { is!(<This>::write(a0, a1), Result<(), _>); }
};
const _: () = { use quorate_crypto::fe::keystream::KeystreamBlock as This;
    fn add_pads(a0: &mut This, a1: &mut [quorate_crypto::fe::keystream::Keystream], a2: quorate_crypto::sum::Ring, a3: u64, a4: &mut [u8]) { is!(<This>::add_pads(a0, a1, a2, a3, a4), Result<(), _>); }
    fn sub_pads(a0: &mut This, a1: &mut [quorate_crypto::fe::keystream::Keystream], a2: quorate_crypto::sum::Ring, a3: u64, a4: &mut [u8]) { is!(<This>::sub_pads(a0, a1, a2, a3, a4), Result<(), _>); }
};
const _: () = { use quorate_crypto::fe::keystream::add as This;
    fn add(a0: quorate_crypto::sum::Ring, a1: &mut [u8], a2: &[u8]) { is!(This(a0, a1, a2), ()); }
};
const _: () = { use quorate_crypto::fe::keystream::sub as This;
    fn sub(a0: quorate_crypto::sum::Ring, a1: &mut [u8], a2: &[u8]) { is!(This(a0, a1, a2), ()); }
};
const _: () = { use quorate_crypto::fe::mife::Filtered as This;
    fn shape(value: &This) { match value { This::Length {} => {} This::Skewed {} => {} This::TooFew {} => {} } }
};
const _: () = { use quorate_crypto::fe::mife::INFO as This;
    fn constant() { is!(&This, &quorate_crypto::sum::SchemeInfo); }
};
const _: () = { use quorate_crypto::fe::mife::MifeCiphertext as This;
    fn shape(value: &This) { match value { This { t, c } => { is!(t, &[curve25519_dalek::ristretto::RistrettoPoint; 2]); is!(c, &curve25519_dalek::ristretto::RistrettoPoint); } } }
};
const _: () = { use quorate_crypto::fe::mife::MifeFunctionKey as This;
    fn shape(value: &This) { match value { This { y, d, z } => { is!(y, &Vec<u8>); is!(d, &Vec<[curve25519_dalek::scalar::Scalar; 2]>); is!(z, &curve25519_dalek::scalar::Scalar); } } }
};
const _: () = { use quorate_crypto::fe::mife::MifeMaster as This;
    fn function_key(a0: &This, a1: &[u8]) { is!(<This>::function_key(a0, a1), Result<quorate_crypto::fe::mife::MifeFunctionKey, quorate_crypto::fe::mife::Filtered>); }
    fn party_key(a0: &This, a1: usize) { is!(<This>::party_key(a0, a1), Option<quorate_crypto::fe::mife::PartyKey>); }
    fn setup<R: rand_core::CryptoRng + ?Sized>(a0: &mut R, a1: usize, a2: usize) { is!(<This>::setup::<R>(a0, a1, a2), This); }
};
const _: () = { use quorate_crypto::fe::mife::PartyKey as This;
    fn encrypt<R: rand_core::CryptoRng + ?Sized>(a0: &This, a1: &mut R, a2: i64) { is!(<This>::encrypt::<R>(a0, a1, a2), quorate_crypto::fe::mife::MifeCiphertext); }
};
const _: () = { use quorate_crypto::fe::mife::decrypt_vartime as This;
    fn decrypt_vartime(a0: &quorate_crypto::fe::mife::MifeFunctionKey, a1: &[quorate_crypto::fe::mife::MifeCiphertext], a2: i64) { is!(This(a0, a1, a2), Option<i64>); }
};
const _: () = { use quorate_crypto::fe::mife::solve_vartime as This;
    fn solve_vartime(a0: curve25519_dalek::ristretto::RistrettoPoint, a1: i64) { is!(This(a0, a1), Option<i64>); }
};
const _: () = { use quorate_crypto::fe::pad::Pad as This;
    fn shape(value: &This) { match value { This {} => {} } }
};
const _: () = { use quorate_crypto::fe::pad::derive_bound_masks as This;
    fn derive_bound_masks(a0: &quorate_crypto::sum::SumContext, a1: &quorate_crypto::sum::KeyedNonce<'_>, a2: &quorate_crypto::merkle::Hash) { is!(This(a0, a1, a2), quorate_crypto::secret::Secret<[u8; 32]>); }
};
const _: () = { use quorate_crypto::fe::pad::derive_bound_tag as This;
    fn derive_bound_tag(a0: &quorate_crypto::sum::SumContext, a1: &quorate_crypto::sum::KeyedNonce<'_>, a2: &quorate_crypto::merkle::Hash) { is!(This(a0, a1, a2), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_crypto::fe::pad::pad_stream as This;
    fn pad_stream(a0: &quorate_crypto::sum::SumContext, a1: &quorate_crypto::sum::KeyedNonce<'_>) { is!(This(a0, a1), quorate_crypto::fe::keystream::Keystream); }
};
const _: () = { use quorate_crypto::fe::product::ProductContext as This;
    fn cover(a0: &This, a1: &quorate_crypto::sum::KeyedNonce<'_>, a2: &mut [u8]) { is!(<This>::cover(a0, a1, a2), Result<(), quorate_crypto::sum::SchemeError>); }
    fn product_key(a0: &This, a1: &quorate_crypto::sum::KeyedNonce<'_>, a2: &quorate_crypto::fe::product::ProductShape, a3: &[u64]) { is!(<This>::product_key(a0, a1, a2, a3), Result<zeroize::Zeroizing<Vec<u64>>, quorate_crypto::sum::SchemeError>); }
    fn product_masks(a0: &This, a1: &quorate_crypto::secret::Secret<[u8; 32]>, a2: usize) { is!(<This>::product_masks(a0, a1, a2), zeroize::Zeroizing<Vec<u64>>); }
    fn score_key(a0: &This, a1: &[quorate_crypto::sum::KeyedNonce<'_>], a2: usize) { is!(<This>::score_key(a0, a1, a2), Result<zeroize::Zeroizing<Vec<u64>>, quorate_crypto::sum::SchemeError>); }
    fn seal(a0: &This, a1: &[quorate_crypto::sum::KeyedNonce<'_>], a2: &mut [u8]) { is!(<This>::seal(a0, a1, a2), Result<(), quorate_crypto::sum::SchemeError>); }
    fn shape(value: &This) { match value { This { label, suite } => { is!(label, &quorate_crypto::sum::Label); is!(suite, &quorate_crypto::sum::PadSuite); } } }
    fn stored_product_key(a0: &This, a1: &quorate_crypto::sum::KeyedNonce<'_>, a2: &quorate_crypto::fe::product::StoredFeatures<'_>, a3: &quorate_crypto::fe::product::ProductShape, a4: &[u64]) { is!(<This>::stored_product_key(a0, a1, a2, a3, a4), Result<zeroize::Zeroizing<Vec<u64>>, quorate_crypto::sum::SchemeError>); }
    fn uncover(a0: &This, a1: &quorate_crypto::sum::KeyedNonce<'_>, a2: u64, a3: &mut [u8]) { is!(<This>::uncover(a0, a1, a2, a3), Result<(), quorate_crypto::sum::SchemeError>); }
    fn vector_masks(a0: &This, a1: &quorate_crypto::keys::SharedKey, a2: usize) { is!(<This>::vector_masks(a0, a1, a2), zeroize::Zeroizing<Vec<u64>>); }
};
const _: () = { use quorate_crypto::fe::product::ProductShape as This;
    fn features(a0: &This) { is!(<This>::features(a0), usize); }
    fn products(a0: &This) { is!(<This>::products(a0), usize); }
    fn score_bytes(a0: &This) { is!(<This>::score_bytes(a0), usize); }
    fn scores(a0: &This) { is!(<This>::scores(a0), usize); }
    fn shape(value: &This) { match value { This { rows, columns, outputs } => { is!(rows, &usize); is!(columns, &usize); is!(outputs, &usize); } } }
    fn stored_bytes(a0: &This) { is!(<This>::stored_bytes(a0), usize); }
    fn train_bytes(a0: &This) { is!(<This>::train_bytes(a0), usize); }
};
const _: () = { use quorate_crypto::fe::product::StoredFeatures as This;
    fn shape<'a>(value: &This<'a>) { match value { This { label, keyed, rows, batch } => { is!(label, &quorate_crypto::sum::Label); is!(keyed, &quorate_crypto::sum::KeyedNonce<'a>); is!(rows, &usize); is!(batch, &&'a [u32]); } } }
};
const _: () = { use quorate_crypto::fe::product::open_products as This;
    fn open_products(a0: &quorate_crypto::fe::product::ProductShape, a1: &[u8], a2: &[u64], a3: &[&[u64]]) { is!(This(a0, a1, a2, a3), Result<Vec<u64>, quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::fe::product::open_scores as This;
    fn open_scores(a0: usize, a1: &[&[u8]], a2: &[&[u64]]) { is!(This(a0, a1, a2), Result<Vec<i64>, quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::fe::product::pick as This;
    fn pick(a0: &[u8], a1: &[u32], a2: &mut Vec<u8>) { is!(This(a0, a1, a2), Result<(), quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::fe::product::unmask_products as This;
    fn unmask_products(a0: &quorate_crypto::fe::product::ProductShape, a1: &[u64], a2: &[u8], a3: &[u64], a4: &[u64]) { is!(This(a0, a1, a2, a3, a4), Result<zeroize::Zeroizing<Vec<i64>>, quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::fe::rlwe::Rlwe as This;
    fn shape(value: &This) { match value { This {} => {} } }
};
const _: () = { use quorate_crypto::fe::sife::SifeCiphertext as This;
    fn shape(value: &This) { match value { This { t, c } => { is!(t, &curve25519_dalek::ristretto::RistrettoPoint); is!(c, &Vec<curve25519_dalek::ristretto::RistrettoPoint>); } } }
};
const _: () = { use quorate_crypto::fe::sife::SifeFunctionKey as This;
    fn shape(value: &This) { match value { This { u, sk } => { is!(u, &Vec<i64>); is!(sk, &curve25519_dalek::scalar::Scalar); } } }
};
const _: () = { use quorate_crypto::fe::sife::SifeMaster as This;
    fn function_key(a0: &This, a1: &[i64]) { is!(<This>::function_key(a0, a1), Result<quorate_crypto::fe::sife::SifeFunctionKey, quorate_crypto::fe::sife::WrongLength>); }
    fn public_key(a0: &This) { is!(<This>::public_key(a0), quorate_crypto::fe::sife::SifePublicKey); }
    fn setup<R: rand_core::CryptoRng + ?Sized>(a0: &mut R, a1: usize) { is!(<This>::setup::<R>(a0, a1), This); }
};
const _: () = { use quorate_crypto::fe::sife::SifePublicKey as This;
    fn encrypt<R: rand_core::CryptoRng + ?Sized>(a0: &This, a1: &mut R, a2: &[i64]) { is!(<This>::encrypt::<R>(a0, a1, a2), Result<quorate_crypto::fe::sife::SifeCiphertext, quorate_crypto::fe::sife::WrongLength>); }
};
const _: () = { use quorate_crypto::fe::sife::WrongLength as This;
    fn shape(value: &This) { match value { This { expected, got } => { is!(expected, &usize); is!(got, &usize); } } }
};
const _: () = { use quorate_crypto::fe::sife::decrypt_vartime as This;
    fn decrypt_vartime(a0: &quorate_crypto::fe::sife::SifeFunctionKey, a1: &quorate_crypto::fe::sife::SifeCiphertext, a2: i64) { is!(This(a0, a1, a2), Option<i64>); }
};
const _: () = { use quorate_crypto::fe::sife::feature_dimension_bytes as This;
    fn feature_dimension_bytes(a0: usize) { is!(This(a0), usize); }
};
const _: () = { use quorate_crypto::fe::sife::sample_dimension_bytes as This;
    fn sample_dimension_bytes(a0: usize, a1: usize) { is!(This(a0, a1), usize); }
};
const _: () = { use quorate_crypto::fixed::CodecError as This;
    fn shape(value: &This) { match value { This::NotFinite { 0: f0 } => { is!(f0, &usize); } This::Overflow { parties, needed, ring_bits } => { is!(parties, &u64); is!(needed, &u32); is!(ring_bits, &u32); } This::Beyond { 0: f0 } => { is!(f0, &usize); } This::BadCode {} => {} This::Length { 0: f0 } => { is!(f0, &usize); } _other => {} } }
};
const _: () = { use quorate_crypto::fixed::FixedPoint as This;
    fn check(a0: This) { is!(<This>::check(a0), Result<(), quorate_crypto::fixed::CodecError>); }
    fn check_sum(a0: This, a1: quorate_crypto::sum::Ring, a2: u64, a3: u64) { is!(<This>::check_sum(a0, a1, a2, a3), Result<(), quorate_crypto::fixed::CodecError>); }
    fn decode(a0: This, a1: i64) { is!(<This>::decode(a0, a1), f64); }
    fn encode(a0: &This, a1: &[f64], a2: &mut Vec<i64>) { is!(<This>::encode(a0, a1, a2), Result<(), quorate_crypto::fixed::CodecError>); }
    fn encode_one(a0: This, a1: f64) { is!(<This>::encode_one(a0, a1), Result<i64, quorate_crypto::fixed::CodecError>); }
    fn encode_within(a0: This, a1: impl ExactSizeIterator<Item = f64>, a2: i64) { is!(<This>::encode_within(a0, a1, a2), Result<Vec<i64>, quorate_crypto::fixed::CodecError>); }
    fn max_int(a0: This) { is!(<This>::max_int(a0), i64); }
    fn shape(value: &This) { match value { This { frac_bits, clip } => { is!(frac_bits, &u8); is!(clip, &f64); } } }
    fn try_encode_into(a0: This, a1: impl ExactSizeIterator<Item = f64>, a2: i64, a3: &mut Vec<i64>) { is!(<This>::try_encode_into(a0, a1, a2, a3), bool); }
};
const _: () = { use quorate_crypto::fixed::MAX_FRAC_BITS as This;
    fn constant() { is!(&This, &u8); }
};
const _: () = { use quorate_crypto::fixed::bits_needed as This;
    fn bits_needed(a0: u128, a1: u128) { is!(This(a0, a1), u32); }
};
const _: () = { use quorate_crypto::fixed::find_largest as This;
    fn find_largest(a0: &[u8], a1: quorate_crypto::sum::Ring) { is!(This(a0, a1), u64); }
};
const _: () = { use quorate_crypto::fixed::from_ring as This;
    fn from_ring(a0: &[u8], a1: quorate_crypto::sum::Ring, a2: &mut Vec<i64>) { is!(This(a0, a1, a2), Result<(), quorate_crypto::fixed::CodecError>); }
};
const _: () = { use quorate_crypto::fixed::mean as This;
    fn mean(a0: i64, a1: i64) { is!(This(a0, a1), i64); }
};
const _: () = { use quorate_crypto::fixed::round_half_even_div as This;
    fn round_half_even_div(a0: i128, a1: i128) { is!(This(a0, a1), Option<i128>); }
};
const _: () = { use quorate_crypto::fixed::to_ring as This;
    fn to_ring(a0: &[i64], a1: quorate_crypto::sum::Ring, a2: &mut Vec<u8>) { is!(This(a0, a1, a2), ()); }
};
const _: () = { use quorate_crypto::keys::ExchangeKey as This;
    fn is_small_order(a0: &This) { is!(<This>::is_small_order(a0), bool); }
    fn seal<R: rand_core::CryptoRng>(a0: &This, a1: &[u8], a2: &[u8], a3: &mut R) { is!(<This>::seal::<R>(a0, a1, a2, a3), Option<Vec<u8>>); }
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &[u8; 32]); } } }
};
const _: () = { use quorate_crypto::keys::Identity as This;
    fn derive_seed(a0: &This, a1: &str, a2: &[u8]) { is!(<This>::derive_seed(a0, a1, a2), quorate_crypto::secret::Secret<[u8; 32]>); }
    fn exchange_key(a0: &This) { is!(<This>::exchange_key(a0), quorate_crypto::keys::ExchangeKey); }
    fn from_bytes(a0: &[u8; 64]) { is!(<This>::from_bytes(a0), This); }
    fn generate<R: rand_core::CryptoRng + ?Sized>(a0: &mut R) { is!(<This>::generate::<R>(a0), This); }
    fn open_sealed(a0: &This, a1: &[u8], a2: &[u8]) { is!(<This>::open_sealed(a0, a1, a2), Option<quorate_crypto::secret::Secret<Vec<u8>>>); }
    fn shared_key(a0: &This, a1: &quorate_crypto::keys::ExchangeKey, a2: &quorate_crypto::keys::KeyBinding<'_>) { is!(<This>::shared_key(a0, a1, a2), Result<quorate_crypto::keys::SharedKey, quorate_crypto::keys::ZeroSharedSecret>); }
    fn sign(a0: &This, a1: &str, a2: &[u8]) { is!(<This>::sign(a0, a1, a2), [u8; 64]); }
    fn sign_for_log(a0: &This, a1: &[u8]) { is!(<This>::sign_for_log(a0, a1), [u8; 64]); }
    fn sign_token(a0: &This, a1: &str) { is!(<This>::sign_token(a0, a1), [u8; 64]); }
    fn to_bytes(a0: &This) { is!(<This>::to_bytes(a0), quorate_crypto::secret::Secret<[u8; 64]>); }
    fn verify_key(a0: &This) { is!(<This>::verify_key(a0), quorate_crypto::keys::VerifyKey); }
};
const _: () = { use quorate_crypto::keys::KEM_X25519 as This;
    fn constant() { is!(&This, &u8); }
};
const _: () = { use quorate_crypto::keys::KeyBinding as This;
    fn shape<'a>(value: &This<'a>) { match value { This { tenant, authority, party, authority_key, party_key, epoch } => { is!(tenant, &&'a str); is!(authority, &&'a str); is!(party, &&'a str); is!(authority_key, &quorate_crypto::keys::ExchangeKey); is!(party_key, &quorate_crypto::keys::ExchangeKey); is!(epoch, &u32); } } }
};
const _: () = { use quorate_crypto::keys::SEALED_OVERHEAD as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::keys::SharedKey as This;
    fn from_bytes(a0: [u8; 32]) { is!(<This>::from_bytes(a0), This); }
};
const _: () = { use quorate_crypto::keys::VerifyKey as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &[u8; 32]); } } }
    fn verify(a0: &This, a1: &str, a2: &[u8], a3: &[u8; 64]) { is!(<This>::verify(a0, a1, a2, a3), bool); }
    fn verify_for_log(a0: &This, a1: &[u8], a2: &[u8; 64]) { is!(<This>::verify_for_log(a0, a1, a2), bool); }
};
const _: () = { use quorate_crypto::keys::ZeroSharedSecret as This;
    fn shape(value: &This) { match value { This {} => {} } }
};
const _: () = { use quorate_crypto::masking::KEY_STEPS as This;
    fn constant() { is!(&This, &&[quorate_crypto::sum::Step]); }
};
const _: () = { use quorate_crypto::masking::MAX_PARTIES as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_crypto::masking::SecAggPlus as This;
    fn shape(value: &This) { match value { This {} => {} } }
};
const _: () = { use quorate_crypto::masking::is_enough as This;
    fn is_enough(a0: &[u8], a1: &[u32]) { is!(This(a0, a1), bool); }
};
const _: () = { use quorate_crypto::masking::least_threshold as This;
    fn least_threshold(a0: u32, a1: u32) { is!(This(a0, a1), u32); }
};
const _: () = { use quorate_crypto::masking::only_members_answer as This;
    fn only_members_answer(a0: u32) { is!(This(a0), bool); }
};
const _: () = { use quorate_crypto::masking::posted_bytes as This;
    fn posted_bytes(a0: u32, a1: u32) { is!(This(a0, a1), usize); }
};
const _: () = { use quorate_crypto::masking::safe_threshold as This;
    fn safe_threshold(a0: u32, a1: u32) { is!(This(a0, a1), u32); }
};
const _: () = { use quorate_crypto::masking::with_members as This;
    fn with_members(a0: &[u8], a1: &[u32]) { is!(This(a0, a1), std::sync::Arc<[u8]>); }
};
const _: () = { use quorate_crypto::merkle::CHUNK_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::merkle::Hash as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &[u8; 32]); } } }
};
const _: () = { use quorate_crypto::merkle::LANES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::merkle::chunk_count as This;
    fn chunk_count(a0: u64) { is!(This(a0), u64); }
};
const _: () = { use quorate_crypto::merkle::hash_leaves_together as This;
    fn hash_leaves_together(a0: &[&[u8]]) { is!(This(a0), Option<Vec<quorate_crypto::merkle::Hash>>); }
};
const _: () = { use quorate_crypto::merkle::hash_long as This;
    fn hash_long(a0: &'static str, a1: &[u8]) { is!(This(a0, a1), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_crypto::merkle::hash_parts as This;
    fn hash_parts(a0: &str, a1: &[&[u8]]) { is!(This(a0, a1), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_crypto::merkle::leaf_hash as This;
    fn leaf_hash(a0: &[u8]) { is!(This(a0), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_crypto::merkle::prefers_lanes as This;
    fn prefers_lanes() { is!(This(), bool); }
};
const _: () = { use quorate_crypto::merkle::root as This;
    fn root(a0: &[quorate_crypto::merkle::Hash]) { is!(This(a0), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_crypto::oprf::Blinder as This;
    fn blind<I: AsRef<[u8]>>(a0: &This, a1: &[I]) { is!(<This>::blind::<I>(a0, a1), Result<Vec<u8>, quorate_crypto::oprf::OprfError>); }
    fn finalise<I: AsRef<[u8]>>(a0: &This, a1: &[I], a2: &[u8], a3: &[quorate_crypto::oprf::OprfPublicKey], a4: &[quorate_crypto::oprf::Evaluated]) { is!(<This>::finalise::<I>(a0, a1, a2, a3, a4), Result<quorate_crypto::oprf::OprfOutputs, quorate_crypto::oprf::OprfError>); }
    fn generate<R: rand_core::CryptoRng + ?Sized>(a0: &mut R) { is!(<This>::generate::<R>(a0), This); }
    fn new(a0: quorate_crypto::secret::Secret<[u8; 32]>) { is!(<This>::new(a0), This); }
};
const _: () = { use quorate_crypto::oprf::ELEMENT_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::oprf::Evaluated as This;
    fn check(a0: &quorate_crypto::oprf::OprfPublicKey, a1: &[u8], a2: &[u8]) { is!(<This>::check(a0, a1, a2), Result<This, quorate_crypto::oprf::OprfError>); }
    fn key(a0: &This) { is!(<This>::key(a0), quorate_crypto::oprf::OprfPublicKey); }
};
const _: () = { use quorate_crypto::oprf::EvaluationKey as This;
    fn derive(a0: &quorate_crypto::secret::Secret<[u8; 32]>, a1: &[u8]) { is!(<This>::derive(a0, a1), Result<This, quorate_crypto::oprf::OprfError>); }
    fn evaluate(a0: &This, a1: &[u8]) { is!(<This>::evaluate(a0, a1), Result<Vec<u8>, quorate_crypto::oprf::OprfError>); }
    fn public(a0: &This) { is!(<This>::public(a0), quorate_crypto::oprf::OprfPublicKey); }
};
const _: () = { use quorate_crypto::oprf::MAX_BATCH as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::oprf::OUTPUT_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::oprf::OprfError as This;
    fn shape(value: &This) { match value { This::Batch { 0: f0 } => { is!(f0, &usize); } This::Length { expected, got } => { is!(expected, &usize); is!(got, &usize); } This::Element { 0: f0 } => { is!(f0, &usize); } This::PublicKey {} => {} This::Proof {} => {} This::Input { 0: f0 } => { is!(f0, &usize); } This::Evaluations {} => {} This::Seed {} => {} } }
};
const _: () = { use quorate_crypto::oprf::OprfOutputs as This;
    fn expose(a0: &This) { is!(<This>::expose(a0), &[[u8; 64]]); }
};
const _: () = { use quorate_crypto::oprf::OprfPublicKey as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &[u8; 32]); } } }
};
const _: () = { use quorate_crypto::oprf::PROOF_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::psi::Alignment as This;
    fn linked(a0: Vec<quorate_crypto::psi::Tag>, a1: Vec<u32>, a2: u32, a3: u32) { is!(<This>::linked(a0, a1, a2, a3), Result<This, quorate_crypto::psi::PsiError>); }
    fn root(a0: &This, a1: &quorate_crypto::psi::GroupKey) { is!(<This>::root(a0, a1), quorate_crypto::merkle::Hash); }
    fn rows(a0: &This) { is!(<This>::rows(a0), &[u32]); }
};
const _: () = { use quorate_crypto::psi::GroupKey as This;
    fn bloom_key(a0: &This) { is!(<This>::bloom_key(a0), quorate_crypto::secret::Secret<[u8; 32]>); }
    fn combine(a0: &[u8; 32], a1: &[(&str, quorate_crypto::merkle::Hash, &quorate_crypto::psi::GroupKeyPart)]) { is!(<This>::combine(a0, a1), Result<This, quorate_crypto::psi::PsiError>); }
    fn tags(a0: &This, a1: &[[u8; 64]]) { is!(<This>::tags(a0, a1), Vec<quorate_crypto::psi::Tag>); }
};
const _: () = { use quorate_crypto::psi::GroupKeyPart as This;
    fn commitment(a0: &This, a1: &[u8; 32], a2: &str) { is!(<This>::commitment(a0, a1, a2), quorate_crypto::merkle::Hash); }
    fn expose(a0: &This) { is!(<This>::expose(a0), &[u8; 32]); }
    fn from_bytes(a0: quorate_crypto::secret::Secret<[u8; 32]>) { is!(<This>::from_bytes(a0), This); }
    fn generate<R: rand_core::CryptoRng + ?Sized>(a0: &mut R) { is!(<This>::generate::<R>(a0), This); }
};
const _: () = { use quorate_crypto::psi::IdentifierHash as This;
    fn of(a0: &[&[u8]]) { is!(<This>::of(a0), This); }
};
const _: () = { use quorate_crypto::psi::PartyRows as This;
    fn batches(a0: &This) { let _: &dyn ExactSizeIterator<Item = &[[u8; 32]]> = &<This>::batches(a0); }
    fn counts(a0: &This) { is!(<This>::counts(a0), quorate_crypto::psi::RowCounts); }
    fn new<R: rand_core::CryptoRng + ?Sized>(a0: &[Option<quorate_crypto::psi::IdentifierHash>], a1: u32, a2: &mut R) { is!(<This>::new::<R>(a0, a1, a2), Result<This, quorate_crypto::psi::PsiError>); }
};
const _: () = { use quorate_crypto::psi::PartyTags as This;
    fn align(a0: &This, a1: &[u8], a2: u32) { is!(<This>::align(a0, a1, a2), Result<quorate_crypto::psi::Alignment, quorate_crypto::psi::PsiError>); }
    fn encode(a0: &This) { is!(<This>::encode(a0), Vec<u8>); }
    fn new(a0: &quorate_crypto::psi::PartyRows, a1: &[quorate_crypto::psi::Tag]) { is!(<This>::new(a0, a1), Result<This, quorate_crypto::psi::PsiError>); }
};
const _: () = { use quorate_crypto::psi::PsiError as This;
    fn shape(value: &This) { match value { This::TooManyRows {} => {} This::Declared { distinct, declared } => { is!(distinct, &usize); is!(declared, &u32); } This::Length { expected, got } => { is!(expected, &usize); is!(got, &usize); } This::Order { 0: f0 } => { is!(f0, &usize); } This::NotHeld { 0: f0 } => { is!(f0, &usize); } This::TooFew { least, got } => { is!(least, &u32); is!(got, &usize); } This::Row { 0: f0 } => { is!(f0, &usize); } This::Group {} => {} This::Contribution { 0: f0 } => { is!(f0, &String); } } }
};
const _: () = { use quorate_crypto::psi::RowCounts as This;
    fn shape(value: &This) { match value { This { rows, missing, duplicated, distinct } => { is!(rows, &u32); is!(missing, &u32); is!(duplicated, &u32); is!(distinct, &u32); } } }
};
const _: () = { use quorate_crypto::psi::TAG_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::psi::Tag as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &[u8; 16]); } } }
};
const _: () = { use quorate_crypto::psi::TagList as This;
    fn decode(a0: &[u8], a1: u32) { is!(<This>::decode(a0, a1), Result<This, quorate_crypto::psi::PsiError>); }
};
const _: () = { use quorate_crypto::psi::bloom::BloomError as This;
    fn shape(value: &This) { match value { This::Params { 0: f0 } => { is!(f0, &&'static str); } This::Fields { expected, got } => { is!(expected, &usize); is!(got, &usize); } This::Empty {} => {} This::Length { expected, got } => { is!(expected, &usize); is!(got, &usize); } This::NoBit { 0: f0 } => { is!(f0, &usize); } } }
};
const _: () = { use quorate_crypto::psi::bloom::BloomParams as This;
    fn check(a0: &This) { is!(<This>::check(a0), Result<(), quorate_crypto::psi::bloom::BloomError>); }
    fn filter_bytes(a0: &This) { is!(<This>::filter_bytes(a0), usize); }
    fn shape(value: &This) { match value { This { bits, gram, hashes } => { is!(bits, &u16); is!(gram, &u8); is!(hashes, &Vec<u8>); } } }
};
const _: () = { use quorate_crypto::psi::bloom::DiceCoefficient as This;
    fn reaches(a0: &This, a1: u16) { is!(<This>::reaches(a0, a1), bool); }
    fn shape(value: &This) { match value { This { both, total } => { is!(both, &u32); is!(total, &u32); } } }
};
const _: () = { use quorate_crypto::psi::bloom::Encoder as This;
    fn encode(a0: &This, a1: &str, a2: &[&str]) { is!(<This>::encode(a0, a1, a2), Result<quorate_crypto::psi::bloom::Filter, quorate_crypto::psi::bloom::BloomError>); }
    fn new(a0: quorate_crypto::secret::Secret<[u8; 32]>, a1: quorate_crypto::psi::bloom::BloomParams) { is!(<This>::new(a0, a1), Result<This, quorate_crypto::psi::bloom::BloomError>); }
};
const _: () = { use quorate_crypto::psi::bloom::Filter as This;
    fn dice(a0: &This, a1: &This) { is!(<This>::dice(a0, a1), quorate_crypto::psi::bloom::DiceCoefficient); }
    fn ones(a0: &This) { is!(<This>::ones(a0), u32); }
};
const _: () = { use quorate_crypto::psi::bloom::Linkage as This;
    fn shape(value: &This) { match value { This { handles, rows, compared, left_out } => { is!(handles, &Vec<quorate_crypto::psi::Tag>); is!(rows, &Vec<Vec<u32>>); is!(compared, &u64); is!(left_out, &u64); } } }
};
const _: () = { use quorate_crypto::psi::bloom::MatchRule as This;
    fn check(a0: &This) { is!(<This>::check(a0), Result<(), quorate_crypto::psi::bloom::BloomError>); }
    fn shape(value: &This) { match value { This { threshold_permille, bands, band_bits, block_pairs, seed } => { is!(threshold_permille, &u16); is!(bands, &u16); is!(band_bits, &u8); is!(block_pairs, &u64); is!(seed, &u64); } } }
};
const _: () = { use quorate_crypto::psi::bloom::Matching as This;
    fn shape(value: &This) { match value { This { pairs, compared, left_out } => { is!(pairs, &Vec<(u32, u32)>); is!(compared, &u64); is!(left_out, &u64); } } }
};
const _: () = { use quorate_crypto::psi::bloom::decode_filters as This;
    fn decode_filters(a0: &[u8], a1: &quorate_crypto::psi::bloom::BloomParams, a2: u32) { is!(This(a0, a1, a2), Result<Vec<quorate_crypto::psi::bloom::Filter>, quorate_crypto::psi::bloom::BloomError>); }
};
const _: () = { use quorate_crypto::psi::bloom::encode_filters as This;
    fn encode_filters(a0: &[quorate_crypto::psi::bloom::Filter]) { is!(This(a0), Vec<u8>); }
};
const _: () = { use quorate_crypto::psi::bloom::link as This;
    fn link<R: rand_core::CryptoRng>(a0: &[Vec<quorate_crypto::psi::bloom::Filter>], a1: &quorate_crypto::psi::bloom::MatchRule, a2: &mut R) { is!(This::<R>(a0, a1, a2), Result<quorate_crypto::psi::bloom::Linkage, quorate_crypto::psi::bloom::BloomError>); }
};
const _: () = { use quorate_crypto::psi::bloom::match_pair as This;
    fn match_pair(a0: &[quorate_crypto::psi::bloom::Filter], a1: &[quorate_crypto::psi::bloom::Filter], a2: &quorate_crypto::psi::bloom::MatchRule) { is!(This(a0, a1, a2), Result<quorate_crypto::psi::bloom::Matching, quorate_crypto::psi::bloom::BloomError>); }
};
const _: () = { use quorate_crypto::psi::common as This;
    fn common(a0: &[quorate_crypto::psi::TagList]) { is!(This(a0), Vec<quorate_crypto::psi::Tag>); }
};
const _: () = { use quorate_crypto::psi::encode_tags as This;
    fn encode_tags(a0: &[quorate_crypto::psi::Tag]) { is!(This(a0), Vec<u8>); }
};
const _: () = { use quorate_crypto::schemes::all as This;
    fn all() { is!(This(), &'static [&'static dyn quorate_crypto::sum::SumScheme]); }
};
const _: () = { use quorate_crypto::schemes::by_id as This;
    fn by_id(a0: u16) { is!(This(a0), Option<&'static dyn quorate_crypto::sum::SumScheme>); }
};
const _: () = { use quorate_crypto::schemes::by_name as This;
    fn by_name(a0: &str) { is!(This(a0), Option<&'static dyn quorate_crypto::sum::SumScheme>); }
};
const _: () = { use quorate_crypto::schemes::keys_by_id as This;
    fn keys_by_id(a0: u16) { is!(This(a0), Option<&'static dyn quorate_crypto::threshold::KeyMaking>); }
};
const _: () = { use quorate_crypto::schemes::threshold as This;
    fn threshold() { is!(This(), &'static [&'static dyn quorate_crypto::threshold::ThresholdScheme]); }
};
const _: () = { use quorate_crypto::schemes::threshold_by_id as This;
    fn threshold_by_id(a0: u16) { is!(This(a0), Option<&'static dyn quorate_crypto::threshold::ThresholdScheme>); }
};
const _: () = { use quorate_crypto::secret::Secret as This;
    fn ct_eq<T: zeroize::Zeroize + AsRef<[u8]>>(a0: &This<T>, a1: &This<T>) { is!(<This<T>>::ct_eq(a0, a1), bool); }
    fn expose<T: zeroize::Zeroize>(a0: &This<T>) { is!(<This<T>>::expose(a0), &T); }
    fn expose_mut<T: zeroize::Zeroize>(a0: &mut This<T>) { is!(<This<T>>::expose_mut(a0), &mut T); }
    fn new<T: zeroize::Zeroize>(a0: T) { is!(<This<T>>::new(a0), This<T>); }
};
const _: () = { use quorate_crypto::sum::Contributor as This;
    fn absorb<Implementor: This>(a0: &mut Implementor, a1: core::ops::Range<u64>, a2: &[u8]) { is!(<Implementor as This>::absorb(a0, a1, a2), Result<(), quorate_crypto::sum::SchemeError>); }
    fn into_state<Implementor: This>(a0: Box<Implementor>) { is!(<Implementor as This>::into_state(a0), quorate_crypto::secret::Secret<Vec<u8>>); }
    fn write<Implementor: This>(a0: &mut Implementor, a1: core::ops::Range<u64>, a2: &[u8], a3: &mut [u8]) { is!(<Implementor as This>::write(a0, a1, a2, a3), Result<(), quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::sum::ContributorRole as This;
    fn shape(value: &This) { match value { This::Party {} => {} This::Authority {} => {} This::Decryptor {} => {} } }
};
const _: () = { use quorate_crypto::sum::EncodedLen as This;
    fn shape(value: &This) { match value { This::PerCoordinate { 0: f0 } => { is!(f0, &usize); } This::Fixed { 0: f0 } => { is!(f0, &usize); } } }
    fn total(a0: This, a1: u64) { is!(<This>::total(a0, a1), Option<u64>); }
};
const _: () = { use quorate_crypto::sum::Family as This;
    fn shape(value: &This) { match value { This::FunctionalEncryption {} => {} This::Threshold {} => {} This::PairwiseMasking {} => {} _other => {} } }
};
const _: () = { use quorate_crypto::sum::KeyedNonce as This;
    fn shape<'a>(value: &This<'a>) { match value { This { key, nonce } => { is!(key, &&'a quorate_crypto::keys::SharedKey); is!(nonce, &quorate_crypto::sum::Nonce); } } }
};
const _: () = { use quorate_crypto::sum::Label as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &[u8; 32]); } } }
};
const _: () = { use quorate_crypto::sum::Nonce as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &[u8; 16]); } } }
};
const _: () = { use quorate_crypto::sum::Opener as This;
    fn absorb<Implementor: This>(a0: &mut Implementor, a1: usize, a2: &[u8]) { is!(<Implementor as This>::absorb(a0, a1, a2), Result<(), quorate_crypto::sum::SchemeError>); }
    fn begin<Implementor: This>(a0: &mut Implementor, a1: core::ops::Range<u64>) { is!(<Implementor as This>::begin(a0, a1), ()); }
    fn finish<Implementor: This>(a0: &mut Implementor, a1: &mut [u8]) { is!(<Implementor as This>::finish(a0, a1), Result<(), quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::sum::PadSuite as This;
    fn number(a0: This) { is!(<This>::number(a0), u8); }
    fn shape(value: &This) { match value { This::Aes256Ctr {} => {} This::ChaCha20 {} => {} } }
};
const _: () = { use quorate_crypto::sum::Ring as This;
    fn bits(a0: This) { is!(<This>::bits(a0), u32); }
    fn shape(value: &This) { match value { This::Z32 {} => {} This::Z64 {} => {} } }
    fn word_bytes(a0: This) { is!(<This>::word_bytes(a0), usize); }
};
const _: () = { use quorate_crypto::sum::SchemeError as This;
    fn shape(value: &This) { match value { This::Shape { 0: f0 } => { is!(f0, &&'static str); } This::Length { expected, got } => { is!(expected, &usize); is!(got, &usize); } This::BadProof {} => {} This::Share { from } => { is!(from, &u32); } This::Key { 0: f0 } => { is!(f0, &&'static str); } This::Malformed { 0: f0 } => { is!(f0, &u64); } This::OutOfRange { 0: f0 } => { is!(f0, &u64); } This::Range { start, end, dim } => { is!(start, &u64); is!(end, &u64); is!(dim, &u64); } This::Messages { step, expected, got } => { is!(step, &usize); is!(expected, &u32); is!(got, &u32); } This::WrongStep {} => {} This::Keys { expected, got } => { is!(expected, &usize); is!(got, &usize); } _other => {} } }
};
const _: () = { use quorate_crypto::sum::SchemeInfo as This;
    fn shape(value: &This) { match value { This { id, name, family, steps, served, source, leakage } => { is!(id, &u16); is!(name, &&'static str); is!(family, &quorate_crypto::sum::Family); is!(steps, &&'static [quorate_crypto::sum::Step]); is!(served, &bool); is!(source, &&'static str); is!(leakage, &&'static str); } } }
};
const _: () = { use quorate_crypto::sum::Step as This;
    fn shape(value: &This) { match value { This { name, by } => { is!(name, &&'static str); is!(by, &quorate_crypto::sum::ContributorRole); } } }
};
const _: () = { use quorate_crypto::sum::StepInput as This;
    fn shape<'a>(value: &This<'a>) { match value { This { keys, state, inbox } => { is!(keys, &&'a [quorate_crypto::sum::KeyedNonce<'a>]); is!(state, &&'a [u8]); is!(inbox, &&'a [quorate_crypto::sum::StepMessage<'a>]); } } }
};
const _: () = { use quorate_crypto::sum::StepMessage as This;
    fn shape<'a>(value: &This<'a>) { match value { This { from, step, bytes } => { is!(from, &u32); is!(step, &usize); is!(bytes, &&'a [u8]); } } }
};
const _: () = { use quorate_crypto::sum::SumContext as This;
    fn shape(value: &This) { match value { This { label, shape, suite, public } => { is!(label, &quorate_crypto::sum::Label); is!(shape, &quorate_crypto::sum::SumShape); is!(suite, &quorate_crypto::sum::PadSuite); is!(public, &std::sync::Arc<[u8]>); } } }
};
const _: () = { use quorate_crypto::sum::SumScheme as This;
    fn check<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape) { is!(<Implementor as This>::check(a0, a1), Result<(), quorate_crypto::sum::SchemeError>); }
    fn contributor<Implementor: This>(a0: &Implementor, a1: usize, a2: &quorate_crypto::sum::SumContext, a3: &quorate_crypto::sum::StepInput<'_>) { is!(<Implementor as This>::contributor(a0, a1, a2, a3), Result<Box<dyn quorate_crypto::sum::Contributor + Send>, quorate_crypto::sum::SchemeError>); }
    fn encoded_len<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape, a2: usize) { is!(<Implementor as This>::encoded_len(a0, a1, a2), Option<quorate_crypto::sum::EncodedLen>); }
    fn info<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::info(a0), &'static quorate_crypto::sum::SchemeInfo); }
    fn opener<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumContext, a2: u32) { is!(<Implementor as This>::opener(a0, a1, a2), Result<Box<dyn quorate_crypto::sum::Opener + Send>, quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::sum::SumShape as This;
    fn shape(value: &This) { match value { This { ring, dim, parties, authorities, bits } => { is!(ring, &quorate_crypto::sum::Ring); is!(dim, &u64); is!(parties, &u32); is!(authorities, &u32); is!(bits, &u32); } } }
};
const _: () = { use quorate_crypto::threshold::AUTHORITY as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_crypto::threshold::CipherSum as This;
    fn add<Implementor: This>(a0: &mut Implementor, a1: &[u8]) { is!(<Implementor as This>::add(a0, a1), Result<(), quorate_crypto::sum::SchemeError>); }
    fn as_any<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::as_any(a0), &dyn core::any::Any); }
    fn to_bytes<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::to_bytes(a0), Vec<u8>); }
};
const _: () = { use quorate_crypto::threshold::HolderInput as This;
    fn shape(value: &This) { match value { This { share, seed, bindings } => { is!(share, &quorate_crypto::threshold::KeySecret); is!(seed, &quorate_crypto::secret::Secret<[u8; 32]>); is!(bindings, &Vec<quorate_crypto::threshold::ReplyBinding>); } } }
    fn to_state(a0: &This) { is!(<This>::to_state(a0), quorate_crypto::secret::Secret<Vec<u8>>); }
};
const _: () = { use quorate_crypto::threshold::KeyFault as This;
    fn shape(value: &This) { match value { This { from, why } => { is!(from, &u32); is!(why, &&'static str); } } }
};
const _: () = { use quorate_crypto::threshold::KeyMaking as This;
    fn check_posts<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::threshold::KeySetup<'_>, a2: &[quorate_crypto::threshold::KeyPost]) { is!(<Implementor as This>::check_posts(a0, a1, a2), Result<(), quorate_crypto::threshold::KeyFault>); }
    fn post<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::threshold::KeySetup<'_>, a2: usize, a3: (u32, &quorate_crypto::keys::Identity), a4: &quorate_crypto::threshold::KeySecret, a5: &[quorate_crypto::threshold::KeyPost], a6: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(<Implementor as This>::post(a0, a1, a2, a3, a4, a5, a6), Result<(Vec<u8>, quorate_crypto::threshold::KeySecret), quorate_crypto::sum::SchemeError>); }
    fn public<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::threshold::KeySetup<'_>, a2: &[quorate_crypto::threshold::KeyPost]) { is!(<Implementor as This>::public(a0, a1, a2), Result<Vec<u8>, quorate_crypto::threshold::KeyFault>); }
    fn scheme<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::scheme(a0), &'static quorate_crypto::sum::SchemeInfo); }
    fn share<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::threshold::KeySetup<'_>, a2: (u32, &quorate_crypto::keys::Identity), a3: &quorate_crypto::threshold::KeySecret, a4: &[quorate_crypto::threshold::KeyPost]) { is!(<Implementor as This>::share(a0, a1, a2, a3, a4), Result<quorate_crypto::threshold::KeySecret, quorate_crypto::sum::SchemeError>); }
    fn steps<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::steps(a0), &'static [quorate_crypto::sum::Step]); }
};
const _: () = { use quorate_crypto::threshold::KeyPost as This;
    fn shape(value: &This) { match value { This { step, from, bytes } => { is!(step, &u16); is!(from, &u32); is!(bytes, &Vec<u8>); } } }
};
const _: () = { use quorate_crypto::threshold::KeySecret as This;
    fn alias(value: &(quorate_crypto::secret::Secret<Vec<u8>>)) { is!(value, &This); }
};
const _: () = { use quorate_crypto::threshold::KeySetup as This;
    fn shape<'a>(value: &This<'a>) { match value { This { context, authority, holders, threshold } => { is!(context, &[u8; 32]); is!(authority, &quorate_crypto::keys::ExchangeKey); is!(holders, &&'a [quorate_crypto::keys::ExchangeKey]); is!(threshold, &u32); } } }
};
const _: () = { use quorate_crypto::threshold::MAX_HOLDERS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_crypto::threshold::PartyInput as This;
    fn shape(value: &This) { match value { This { seed, binding } => { is!(seed, &quorate_crypto::secret::Secret<[u8; 32]>); is!(binding, &quorate_crypto::threshold::ReplyBinding); } } }
    fn to_state(a0: &This) { is!(<This>::to_state(a0), quorate_crypto::secret::Secret<Vec<u8>>); }
};
const _: () = { use quorate_crypto::threshold::ReplyBinding as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &[u8; 32]); } } }
};
const _: () = { use quorate_crypto::threshold::STEPS as This;
    fn constant() { is!(&This, &&[quorate_crypto::sum::Step]); }
};
const _: () = { use quorate_crypto::threshold::ThresholdKey as This;
    fn encrypt<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape, a2: &quorate_crypto::threshold::ReplyBinding, a3: &[i64], a4: &quorate_crypto::secret::Secret<[u8; 32]>, a5: &mut [u8]) { is!(<Implementor as This>::encrypt(a0, a1, a2, a3, a4, a5), Result<(), quorate_crypto::sum::SchemeError>); }
    fn encrypt_void<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape, a2: &quorate_crypto::threshold::ReplyBinding, a3: &quorate_crypto::secret::Secret<[u8; 32]>, a4: &mut [u8]) { is!(<Implementor as This>::encrypt_void(a0, a1, a2, a3, a4), Result<(), quorate_crypto::sum::SchemeError>); }
    fn open<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape, a2: u32, a3: &dyn quorate_crypto::threshold::CipherSum, a4: &[&[u8]], a5: &mut zeroize::Zeroizing<Vec<i64>>) { is!(<Implementor as This>::open(a0, a1, a2, a3, a4, a5), Result<(), quorate_crypto::sum::SchemeError>); }
    fn partial<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape, a2: &[u8; 32], a3: &quorate_crypto::threshold::KeySecret, a4: &dyn quorate_crypto::threshold::CipherSum, a5: &quorate_crypto::secret::Secret<[u8; 32]>, a6: &mut [u8]) { is!(<Implementor as This>::partial(a0, a1, a2, a3, a4, a5, a6), Result<(), quorate_crypto::sum::SchemeError>); }
    fn sum<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape) { is!(<Implementor as This>::sum(a0, a1), Box<dyn quorate_crypto::threshold::CipherSum>); }
    fn verify_partial<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape, a2: &[u8; 32], a3: &dyn quorate_crypto::threshold::CipherSum, a4: &[u8]) { is!(<Implementor as This>::verify_partial(a0, a1, a2, a3, a4), Result<u32, quorate_crypto::sum::SchemeError>); }
    fn verify_reply<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape, a2: &quorate_crypto::threshold::ReplyBinding, a3: &[u8]) { is!(<Implementor as This>::verify_reply(a0, a1, a2, a3), Result<(), quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::threshold::ThresholdScheme as This;
    fn check<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape) { is!(<Implementor as This>::check(a0, a1), Result<(), quorate_crypto::sum::SchemeError>); }
    fn info<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::info(a0), &'static quorate_crypto::sum::SchemeInfo); }
    fn key_check<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::threshold::KeySetup<'_>, a2: &[quorate_crypto::threshold::KeyPost]) { is!(<Implementor as This>::key_check(a0, a1, a2), Result<(), quorate_crypto::threshold::KeyFault>); }
    fn key_post<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::threshold::KeySetup<'_>, a2: usize, a3: (u32, &quorate_crypto::keys::Identity), a4: &quorate_crypto::threshold::KeySecret, a5: &[quorate_crypto::threshold::KeyPost], a6: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(<Implementor as This>::key_post(a0, a1, a2, a3, a4, a5, a6), Result<(Vec<u8>, quorate_crypto::threshold::KeySecret), quorate_crypto::sum::SchemeError>); }
    fn key_share<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::threshold::KeySetup<'_>, a2: (u32, &quorate_crypto::keys::Identity), a3: &quorate_crypto::threshold::KeySecret, a4: &[quorate_crypto::threshold::KeyPost]) { is!(<Implementor as This>::key_share(a0, a1, a2, a3, a4), Result<quorate_crypto::threshold::KeySecret, quorate_crypto::sum::SchemeError>); }
    fn key_steps<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::key_steps(a0), &'static [quorate_crypto::sum::Step]); }
    fn load<Implementor: This>(a0: &Implementor, a1: &[u8]) { is!(<Implementor as This>::load(a0, a1), Result<std::sync::Arc<dyn quorate_crypto::threshold::ThresholdKey>, quorate_crypto::sum::SchemeError>); }
    fn partial_bytes<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape) { is!(<Implementor as This>::partial_bytes(a0, a1), Option<usize>); }
    fn public_key<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::threshold::KeySetup<'_>, a2: &[quorate_crypto::threshold::KeyPost]) { is!(<Implementor as This>::public_key(a0, a1, a2), Result<Vec<u8>, quorate_crypto::threshold::KeyFault>); }
    fn reply_bytes<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::SumShape) { is!(<Implementor as This>::reply_bytes(a0, a1), Option<usize>); }
};
const _: () = { use quorate_crypto::threshold::ThresholdSum as This;
    fn shape<S>(value: &This<S>) { match value { This { 0: f0 } => { is!(f0, &S); } } }
};
const _: () = { use quorate_crypto::threshold::elgamal::ElGamal as This;
    fn shape(value: &This) { match value { This {} => {} } }
};
const _: () = { use quorate_crypto::threshold::elgamal::MAX_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_crypto::threshold::elgamal::MAX_DIM as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_crypto::threshold::elgamal::MAX_PARTIES as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_crypto::threshold::elgamal::MAX_STEPS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_crypto::threshold::elgamal::choice::BIT_PROOF_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::threshold::elgamal::choice::Binding as This;
    fn alias(value: &([u8; 32])) { is!(value, &This); }
};
const _: () = { use quorate_crypto::threshold::elgamal::choice::CIPHERTEXT_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::threshold::elgamal::choice::ChoiceError as This;
    fn shape(value: &This) { match value { This::Length { expected, got } => { is!(expected, &usize); is!(got, &usize); } This::Malformed { 0: f0 } => { is!(f0, &usize); } This::BadProof { 0: f0 } => { is!(f0, &usize); } This::Choice { 0: f0 } => { is!(f0, &usize); } } }
};
const _: () = { use quorate_crypto::threshold::elgamal::choice::ChoiceKey as This;
    fn check_bits(a0: &This, a1: &[quorate_crypto::threshold::elgamal::choice::Binding], a2: &quorate_crypto::threshold::elgamal::choice::ChosenCiphertexts) { is!(<This>::check_bits(a0, a1, a2), Result<quorate_crypto::threshold::elgamal::choice::Ciphers, quorate_crypto::threshold::elgamal::choice::ChoiceError>); }
    fn check_or(a0: &This, a1: &[quorate_crypto::threshold::elgamal::choice::Binding], a2: &[u8], a3: &quorate_crypto::threshold::elgamal::choice::ChosenCiphertexts) { is!(<This>::check_or(a0, a1, a2, a3), Result<quorate_crypto::threshold::elgamal::choice::Ciphers, quorate_crypto::threshold::elgamal::choice::ChoiceError>); }
    fn check_partial(a0: &This, a1: &[u8; 32], a2: &quorate_crypto::threshold::elgamal::choice::Ciphers, a3: &[u8]) { is!(<This>::check_partial(a0, a1, a2, a3), Result<u32, quorate_crypto::sum::SchemeError>); }
    fn check_select(a0: &This, a1: &quorate_crypto::threshold::elgamal::choice::Binding, a2: &[u8], a3: usize, a4: &quorate_crypto::threshold::elgamal::choice::ChosenCiphertexts) { is!(<This>::check_select(a0, a1, a2, a3, a4), Result<quorate_crypto::threshold::elgamal::choice::Ciphers, quorate_crypto::threshold::elgamal::choice::ChoiceError>); }
    fn encrypt_bits(a0: &This, a1: &[quorate_crypto::threshold::elgamal::choice::Binding], a2: &zeroize::Zeroizing<Vec<u8>>, a3: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(<This>::encrypt_bits(a0, a1, a2, a3), Result<quorate_crypto::threshold::elgamal::choice::ChosenCiphertexts, quorate_crypto::threshold::elgamal::choice::ChoiceError>); }
    fn holders(a0: &This) { is!(<This>::holders(a0), u32); }
    fn open(a0: &This, a1: &quorate_crypto::threshold::elgamal::choice::Ciphers, a2: &[&[u8]], a3: core::ops::RangeInclusive<i64>) { is!(<This>::open(a0, a1, a2, a3), Result<zeroize::Zeroizing<Vec<i64>>, quorate_crypto::sum::SchemeError>); }
    fn or_bits(a0: &This, a1: &[quorate_crypto::threshold::elgamal::choice::Binding], a2: &[u8], a3: &zeroize::Zeroizing<Vec<u8>>, a4: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(<This>::or_bits(a0, a1, a2, a3, a4), Result<quorate_crypto::threshold::elgamal::choice::ChosenCiphertexts, quorate_crypto::threshold::elgamal::choice::ChoiceError>); }
    fn parse(a0: &[u8]) { is!(<This>::parse(a0), Result<This, quorate_crypto::sum::SchemeError>); }
    fn partial(a0: &This, a1: &[u8; 32], a2: &quorate_crypto::threshold::elgamal::choice::Ciphers, a3: &quorate_crypto::threshold::KeySecret, a4: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(<This>::partial(a0, a1, a2, a3, a4), Result<Vec<u8>, quorate_crypto::sum::SchemeError>); }
    fn refreshed(a0: &This, a1: &quorate_crypto::threshold::elgamal::choice::Binding, a2: &quorate_crypto::threshold::elgamal::choice::Ciphers, a3: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(<This>::refreshed(a0, a1, a2, a3), quorate_crypto::threshold::elgamal::choice::Ciphers); }
    fn select(a0: &This, a1: &quorate_crypto::threshold::elgamal::choice::Binding, a2: &[u8], a3: usize, a4: u32, a5: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(<This>::select(a0, a1, a2, a3, a4, a5), Result<quorate_crypto::threshold::elgamal::choice::ChosenCiphertexts, quorate_crypto::threshold::elgamal::choice::ChoiceError>); }
    fn threshold(a0: &This) { is!(<This>::threshold(a0), u32); }
};
const _: () = { use quorate_crypto::threshold::elgamal::choice::ChosenCiphertexts as This;
    fn shape(value: &This) { match value { This { ciphers, proofs } => { is!(ciphers, &Vec<u8>); is!(proofs, &Vec<u8>); } } }
};
const _: () = { use quorate_crypto::threshold::elgamal::choice::Ciphers as This;
    fn add(a0: &mut This, a1: &This) { is!(<This>::add(a0, a1), Result<(), quorate_crypto::threshold::elgamal::choice::ChoiceError>); }
    fn add_rows(a0: &mut This, a1: usize, a2: &[Option<u16>], a3: &This, a4: usize) { is!(<This>::add_rows(a0, a1, a2, a3, a4), Result<(), quorate_crypto::threshold::elgamal::choice::ChoiceError>); }
    fn append(a0: &mut This, a1: This) { is!(<This>::append(a0, a1), ()); }
    fn classes(a0: &This, a1: u64) { is!(<This>::classes(a0, a1), This); }
    fn decode(a0: &[u8]) { is!(<This>::decode(a0), Result<This, quorate_crypto::threshold::elgamal::choice::ChoiceError>); }
    fn decode_sums(a0: &[u8]) { is!(<This>::decode_sums(a0), Result<This, quorate_crypto::threshold::elgamal::choice::ChoiceError>); }
    fn empty(a0: usize) { is!(<This>::empty(a0), This); }
    fn is_empty(a0: &This) { is!(<This>::is_empty(a0), bool); }
    fn len(a0: &This) { is!(<This>::len(a0), usize); }
    fn slice(a0: &This, a1: usize, a2: usize) { is!(<This>::slice(a0, a1, a2), This); }
    fn to_bytes(a0: &This) { is!(<This>::to_bytes(a0), Vec<u8>); }
};
const _: () = { use quorate_crypto::threshold::elgamal::choice::MAX_TABLE as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_crypto::threshold::elgamal::dkg::KEY_STEPS as This;
    fn constant() { is!(&This, &&[quorate_crypto::sum::Step]); }
};
const _: () = { use quorate_crypto::threshold::paillier::BarePaillier as This;
    fn new(a0: quorate_crypto::threshold::paillier::Paillier, a1: &[u8], a2: &quorate_crypto::sum::SumShape) { is!(<This>::new(a0, a1, a2), Result<This, quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_crypto::threshold::paillier::PAILLIER as This;
    fn constant() { is!(&This, &quorate_crypto::threshold::paillier::Paillier); }
};
const _: () = { use quorate_crypto::threshold::paillier::testkit::INSECURE_TEST_PRIMES as This;
    fn constant() { is!(&This, &[&str; 2]); }
};
const _: () = { use quorate_crypto::threshold::paillier::testkit::dealer_from_primes as This;
    fn dealer_from_primes(a0: quorate_crypto::threshold::paillier::Paillier, a1: &quorate_crypto::threshold::KeySetup<'_>, a2: [&str; 2], a3: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(This(a0, a1, a2, a3), Result<(Vec<u8>, quorate_crypto::threshold::KeySecret), quorate_crypto::sum::SchemeError>); }
};
const _: () = { use quorate_demo::DemoModel as This;
    fn shape(value: &This) { match value { This::Logistic {} => {} This::Mlp {} => {} This::Boost {} => {} } }
};
const _: () = { use quorate_demo::RoundsOptions as This;
    fn shape(value: &This) { match value { This { data, target, categorical, reading, scheme, parties, rounds, seed, model, fold, faults, check, json, out, keep } => { is!(data, &Option<String>); is!(target, &Option<String>); is!(categorical, &Vec<String>); is!(reading, &quorate_client::table::ReadOptions); is!(scheme, &String); is!(parties, &usize); is!(rounds, &Option<u32>); is!(seed, &u64); is!(model, &quorate_demo::DemoModel); is!(fold, &u32); is!(faults, &bool); is!(check, &bool); is!(json, &Option<std::path::PathBuf>); is!(out, &std::path::PathBuf); is!(keep, &bool); } } }
};
const _: () = { use quorate_demo::TOLERANCE as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_demo::attacks::AttackOptions as This;
    fn shape(value: &This) { match value { This { attack, parties, rounds, unlike, data, target, reading, seed, json, out } => { is!(attack, &quorate_demo::attacks::DemoAttack); is!(parties, &usize); is!(rounds, &u32); is!(unlike, &f64); is!(data, &Option<String>); is!(target, &Option<String>); is!(reading, &quorate_client::table::ReadOptions); is!(seed, &u64); is!(json, &Option<std::path::PathBuf>); is!(out, &std::path::PathBuf); } } }
};
const _: () = { use quorate_demo::attacks::DemoAttack as This;
    fn shape(value: &This) { match value { This::Labels {} => {} This::Scaled {} => {} This::Backdoor {} => {} This::LateBackdoor {} => {} } }
};
const _: () = { use quorate_demo::attacks::compare as This;
    fn compare(a0: &quorate_demo::attacks::AttackOptions) { is!(This(a0), anyhow::Result<()>); }
};
const _: () = { use quorate_demo::attacks::run as This;
    fn run(a0: &quorate_demo::attacks::AttackOptions) { is!(This(a0), anyhow::Result<()>); }
};
const _: () = { use quorate_demo::bench::BenchSum as This;
    fn shape(value: &This) { match value { This { scheme, parties, dim, bits, authorities, suite, holders, threshold, seed, fresh_key, repeats, json } => { is!(scheme, &String); is!(parties, &u32); is!(dim, &u64); is!(bits, &u32); is!(authorities, &u32); is!(suite, &quorate_crypto::sum::PadSuite); is!(holders, &u32); is!(threshold, &u32); is!(seed, &u64); is!(fresh_key, &bool); is!(repeats, &Option<u32>); is!(json, &bool); } } }
};
const _: () = { use quorate_demo::bench::payments::BenchPayments as This;
    fn shape(value: &This) { match value { This { rows, banks, seeds, first_seed, anomaly_rate, trees, depth, most_rows, epsilon, json } => { is!(rows, &u64); is!(banks, &u32); is!(seeds, &u64); is!(first_seed, &u64); is!(anomaly_rate, &f64); is!(trees, &u32); is!(depth, &u32); is!(most_rows, &std::num::NonZeroU32); is!(epsilon, &Vec<f64>); is!(json, &bool); } } }
};
const _: () = { use quorate_demo::bench::payments::run as This;
    fn run(a0: &quorate_demo::bench::payments::BenchPayments) { is!(This(a0), anyhow::Result<()>); }
};
const _: () = { use quorate_demo::bench::run as This;
    fn run(a0: &quorate_demo::bench::BenchSum) { is!(This(a0), anyhow::Result<()>); }
};
const _: () = { use quorate_demo::bench::vertical::BenchVertical as This;
    fn shape(value: &This) { match value { This { rows, columns, parties, batch, classes, authorities, label_epsilon, resident, seed, json } => { is!(rows, &u32); is!(columns, &u32); is!(parties, &u32); is!(batch, &u32); is!(classes, &u32); is!(authorities, &u32); is!(label_epsilon, &f64); is!(resident, &bool); is!(seed, &u64); is!(json, &bool); } } }
};
const _: () = { use quorate_demo::bench::vertical::local::LocalJob as This;
    fn batch<'a>(a0: &mut This<'a>) { is!(<This<'a>>::batch(a0), anyhow::Result<Option<Vec<u32>>>); }
    fn finish<'a>(a0: &mut This<'a>) { is!(<This<'a>>::finish(a0), anyhow::Result<()>); }
    fn holder<'a>(a0: &This<'a>) { is!(<This<'a>>::holder(a0), usize); }
    fn open<'a>(a0: &quorate_demo::bench::vertical::local::LocalJobPlan, a1: &'a dyn quorate_demo::bench::vertical::local::RowSource) { is!(<This<'a>>::open(a0, a1), anyhow::Result<This<'a>>); }
    fn plain_batch<'a>(a0: &This<'a>, a1: &mut [quorate_protocols::fedv::linear::PartyWeights], a2: (u32, u32), a3: &[u32]) { is!(<This<'a>>::plain_batch(a0, a1, a2, a3), anyhow::Result<()>); }
    fn stored_bytes<'a>(a0: &This<'a>) { is!(<This<'a>>::stored_bytes(a0), usize); }
    fn take_costs<'a>(a0: &mut This<'a>) { is!(<This<'a>>::take_costs(a0), quorate_demo::bench::vertical::local::VerticalCosts); }
    fn weights<'a>(a0: &This<'a>) { is!(<This<'a>>::weights(a0), Vec<quorate_protocols::fedv::linear::PartyWeights>); }
};
const _: () = { use quorate_demo::bench::vertical::local::LocalJobPlan as This;
    fn shape(value: &This) { match value { This { spec, authorities, rows, seed } => { is!(spec, &quorate_protocols::workload::VerticalSpec); is!(authorities, &usize); is!(rows, &u32); is!(seed, &u64); } } }
};
const _: () = { use quorate_demo::bench::vertical::local::RoleLink as This;
    fn shape(value: &This) { match value { This::PassiveToAggregator {} => {} This::AggregatorToPassive {} => {} This::HolderToAggregator {} => {} This::AggregatorToHolder {} => {} This::AggregatorToAuthority {} => {} This::AuthorityToAggregator {} => {} } }
};
const _: () = { use quorate_demo::bench::vertical::local::RowSource as This;
    fn features<Implementor: This>(a0: &Implementor, a1: usize, a2: &[u32]) { is!(<Implementor as This>::features(a0, a1, a2), quorate_protocols::fedv::linear::PartyFeatures); }
    fn in_memory<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::in_memory(a0), bool); }
    fn targets<Implementor: This>(a0: &Implementor, a1: &[u32]) { is!(<Implementor as This>::targets(a0, a1), quorate_protocols::fedv::linear::Targets); }
};
const _: () = { use quorate_demo::bench::vertical::local::VerticalCosts as This;
    fn shape(value: &This) { match value { This { holder_ns, passive_ns, authority_ns, aggregator_ns, critical_ns, bytes } => { is!(holder_ns, &u64); is!(passive_ns, &u64); is!(authority_ns, &u64); is!(aggregator_ns, &u64); is!(critical_ns, &u64); is!(bytes, &std::collections::BTreeMap<quorate_demo::bench::vertical::local::RoleLink, u64>); } } }
    fn total_bytes(a0: &This) { is!(<This>::total_bytes(a0), u64); }
    fn total_ns(a0: &This) { is!(<This>::total_ns(a0), u64); }
};
const _: () = { use quorate_demo::bench::vertical::run as This;
    fn run(a0: &quorate_demo::bench::vertical::BenchVertical) { is!(This(a0), anyhow::Result<()>); }
};
const _: () = { use quorate_demo::command::PlainArgs as This;
    fn run(a0: &This) { is!(<This>::run(a0), anyhow::Result<String>); }
};
const _: () = { use quorate_demo::command::run as This;
    fn run(a0: quorate_demo::command::DemoArgs) { is!(output(This(a0)), anyhow::Result<()>); }
};
const _: () = { use quorate_demo::data::DemoBank as This;
    fn shape(value: &This) { match value { This { name, file, rows } => { is!(name, &String); is!(file, &std::path::PathBuf); is!(rows, &quorate_client::learn::data::Dataset); } } }
};
const _: () = { use quorate_demo::data::InputTable as This;
    fn file(a0: &This) { is!(<This>::file(a0), String); }
    fn find(a0: Option<&str>, a1: &str, a2: u64, a3: &quorate_client::table::ReadOptions) { is!(<This>::find(a0, a1, a2, a3), anyhow::Result<This>); }
    fn shape(value: &This) { match value { This { name, path, seed, .. } => { is!(name, &String); is!(path, &std::path::PathBuf); is!(seed, &Option<u64>); } } }
    fn title(a0: &This) { is!(<This>::title(a0), String); }
};
const _: () = { use quorate_demo::data::LearningSource as This;
    fn declare_ranges(a0: &mut This) { is!(<This>::declare_ranges(a0), ()); }
    fn has_known_target(a0: &This) { is!(<This>::has_known_target(a0), bool); }
    fn of(a0: quorate_demo::data::InputTable, a1: Option<&str>, a2: &[String]) { is!(<This>::of(a0, a1, a2), anyhow::Result<This>); }
    fn of_real(a0: quorate_demo::data::InputTable, a1: &str, a2: &[String]) { is!(<This>::of_real(a0, a1, a2), anyhow::Result<This>); }
    fn prepare(a0: &This, a1: u32, a2: usize, a3: &std::path::Path) { is!(<This>::prepare(a0, a1, a2, a3), anyhow::Result<quorate_demo::data::PreparedData>); }
    fn prepare_evenly(a0: &This, a1: u32, a2: usize, a3: &std::path::Path) { is!(<This>::prepare_evenly(a0, a1, a2, a3), anyhow::Result<quorate_demo::data::PreparedData>); }
    fn read(a0: &str, a1: Option<&str>, a2: &[String]) { is!(<This>::read(a0, a1, a2), anyhow::Result<This>); }
    fn read_real(a0: &str, a1: &str, a2: &[String]) { is!(<This>::read_real(a0, a1, a2), anyhow::Result<This>); }
    fn schema(a0: &This) { is!(<This>::schema(a0), &quorate_protocols::workload::Schema); }
    fn settle(a0: &mut This, a1: &std::path::Path) { is!(<This>::settle(a0, a1), anyhow::Result<()>); }
    fn shape(value: &This) { match value { This { input, target, categorical, ignored, .. } => { is!(input, &quorate_demo::data::InputTable); is!(target, &String); is!(categorical, &Vec<String>); is!(ignored, &Vec<String>); } } }
    fn suit_noise(a0: &mut This) { is!(<This>::suit_noise(a0), ()); }
    fn table(a0: &This) { is!(<This>::table(a0), &quorate_client::table::Table); }
};
const _: () = { use quorate_demo::data::PreparedData as This;
    fn shape(value: &This) { match value { This { schema, banks, pooled, test } => { is!(schema, &quorate_protocols::workload::Schema); is!(banks, &Vec<quorate_demo::data::DemoBank>); is!(pooled, &quorate_client::learn::data::Dataset); is!(test, &quorate_client::learn::data::Dataset); } } }
};
const _: () = { use quorate_demo::faults::FaultSchedule as This;
    fn is_late(a0: &This, a1: usize) { is!(<This>::is_late(a0, a1), bool); }
    fn left(a0: &This) { is!(<This>::left(a0), usize); }
    fn payments(a0: Option<usize>) { is!(<This>::payments(a0), This); }
    fn plan(a0: usize, a1: usize, a2: u32) { is!(<This>::plan(a0, a1, a2), This); }
    fn restarts(a0: usize, a1: usize, a2: u32) { is!(<This>::restarts(a0, a1, a2), This); }
    fn step(a0: &mut This, a1: &quorate_client::api::JobStatus, a2: &mut quorate_demo::fleet::Fleet) { is!(output(<This>::step(a0, a1, a2)), anyhow::Result<Vec<String>>); }
    fn vertical(a0: usize, a1: usize, a2: u32) { is!(<This>::vertical(a0, a1, a2), This); }
};
const _: () = { use quorate_demo::fleet::AUTHORITIES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_demo::fleet::COLLUDERS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_demo::fleet::Fleet as This;
    fn add_bank<S: AsRef<std::ffi::OsStr>>(a0: &mut This, a1: &str, a2: &std::path::Path, a3: quorate_protocols::json::Hex32, a4: &[S]) { is!(<This>::add_bank::<S>(a0, a1, a2, a3, a4), anyhow::Result<()>); }
    fn authorities(a0: &std::path::Path, a1: &std::path::Path, a2: usize) { is!(output(<This>::authorities(a0, a1, a2)), anyhow::Result<Vec<quorate_demo::supervisor::ServiceProcess>>); }
    fn authorities_of(a0: &std::path::Path, a1: &std::path::Path, a2: usize, a3: Option<std::net::SocketAddr>) { is!(output(<This>::authorities_of(a0, a1, a2, a3)), anyhow::Result<Vec<quorate_demo::supervisor::ServiceProcess>>); }
    fn check(a0: &mut This) { is!(<This>::check(a0), anyhow::Result<()>); }
    fn end(a0: &mut This, a1: std::time::Duration) { is!(output(<This>::end(a0, a1)), anyhow::Result<()>); }
    fn reserve() { is!(<This>::reserve(), anyhow::Result<std::net::SocketAddr>); }
    fn services(a0: &mut This) { let _: &dyn Iterator<Item = &mut quorate_demo::supervisor::ServiceProcess> = &<This>::services(a0); }
    fn shape(value: &This) { match value { This { authorities, aggregator, banks, .. } => { is!(authorities, &Vec<quorate_demo::supervisor::ServiceProcess>); is!(aggregator, &quorate_demo::supervisor::ServiceProcess); is!(banks, &Vec<quorate_demo::supervisor::ServiceProcess>); } } }
    fn shares(a0: &This, a1: u32) { is!(<This>::shares(a0, a1), Vec<(String, u64)>); }
    fn spent(a0: &This, a1: u32) { is!(<This>::spent(a0, a1), (f64, f64)); }
    fn start(a0: &std::path::Path, a1: &std::path::Path, a2: Vec<quorate_demo::supervisor::ServiceProcess>, a3: &[String]) { is!(output(<This>::start(a0, a1, a2, a3)), anyhow::Result<This>); }
    fn start_at(a0: &std::path::Path, a1: &std::path::Path, a2: Vec<quorate_demo::supervisor::ServiceProcess>, a3: &[String], a4: Option<std::net::SocketAddr>) { is!(output(<This>::start_at(a0, a1, a2, a3, a4)), anyhow::Result<This>); }
    fn start_usual(a0: &std::path::Path, a1: &std::path::Path) { is!(output(<This>::start_usual(a0, a1)), anyhow::Result<This>); }
    fn states(a0: &This) { is!(<This>::states(a0), Vec<Option<quorate_protocols::json::Hex32>>); }
    fn threshold(a0: &std::path::Path, a1: &std::path::Path) { is!(output(<This>::threshold(a0, a1)), anyhow::Result<This>); }
};
const _: () = { use quorate_demo::fleet::K_MIN as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_demo::job::AggregatorClient as This;
    fn at(a0: &str) { is!(<This>::at(a0), anyhow::Result<This>); }
    fn create(a0: &This, a1: &quorate_client::JobSpec) { is!(output(<This>::create(a0, a1)), anyhow::Result<quorate_protocols::json::Hex32>); }
    fn follow(a0: &This, a1: quorate_protocols::json::Hex32) { is!(output(<This>::follow(a0, a1)), anyhow::Result<quorate_demo::job::Followed>); }
    fn spent(a0: &This, a1: f64) { is!(output(<This>::spent(a0, a1)), anyhow::Result<Vec<quorate_protocols::policy::Spent>>); }
    fn wait_until_ready(a0: &This) { is!(output(<This>::wait_until_ready(a0)), anyhow::Result<()>); }
};
const _: () = { use quorate_demo::job::Followed as This;
    fn facts(a0: &This, a1: u64) { is!(output(<This>::facts(a0, a1)), anyhow::Result<Vec<quorate_client::store::AuditEntry>>); }
    fn frozen(a0: &This) { is!(output(<This>::frozen(a0)), anyhow::Result<Vec<quorate_client::api::FrozenRound>>); }
    fn id(a0: &This) { is!(<This>::id(a0), quorate_protocols::json::Hex32); }
    fn manifest(a0: &This) { is!(<This>::manifest(a0), &quorate_protocols::job::Manifest); }
    fn open_round(a0: &This) { is!(<This>::open_round(a0), Option<&quorate_protocols::round::messages::RoundOpen>); }
    fn opened(a0: &mut This) { is!(output(<This>::opened(a0)), anyhow::Result<Vec<quorate_demo::job::WatchedRound>>); }
    fn report(a0: &This) { is!(output(<This>::report(a0)), anyhow::Result<Vec<quorate_client::api::RoundReport>>); }
    fn state(a0: &This) { is!(<This>::state(a0), &quorate_protocols::model::ModelState); }
    fn status(a0: &This) { is!(output(<This>::status(a0)), anyhow::Result<quorate_client::api::JobStatus>); }
};
const _: () = { use quorate_demo::job::WatchedRound as This;
    fn shape(value: &This) { match value { This { record, sum, state } => { is!(record, &quorate_protocols::wire::Verified<quorate_protocols::round::messages::ResultRecord>); is!(sum, &quorate_protocols::payload::OpenedSum); is!(state, &quorate_protocols::model::ModelState); } } }
};
const _: () = { use quorate_demo::job::is_passing as This;
    fn is_passing(a0: &anyhow::Error) { is!(This(a0), bool); }
};
const _: () = { use quorate_demo::payments::PaymentsOptions as This;
    fn shape(value: &This) { match value { This { banks, rows, seed, strict, faults, json, out, keep } => { is!(banks, &u32); is!(rows, &u64); is!(seed, &u64); is!(strict, &bool); is!(faults, &bool); is!(json, &Option<std::path::PathBuf>); is!(out, &std::path::PathBuf); is!(keep, &bool); } } }
};
const _: () = { use quorate_demo::payments::run as This;
    fn run(a0: &quorate_demo::payments::PaymentsOptions) { is!(output(This(a0)), anyhow::Result<()>); }
};
const _: () = { use quorate_demo::plain::PlainConfig as This;
    fn shape(value: &This) { match value { This { job, workload, code, frozen, parties } => { is!(job, &quorate_crypto::merkle::Hash); is!(workload, &quorate_protocols::workload::Workload); is!(code, &quorate_crypto::fixed::FixedPoint); is!(frozen, &Option<std::path::PathBuf>); is!(parties, &Vec<quorate_demo::plain::PlainParty>); } } }
};
const _: () = { use quorate_demo::plain::PlainParty as This;
    fn shape(value: &This) { match value { This { name, data, replay } => { is!(name, &String); is!(data, &std::path::PathBuf); is!(replay, &Option<std::path::PathBuf>); } } }
};
const _: () = { use quorate_demo::plain::RoundMembers as This;
    fn shape(value: &This) { match value { This { round, attempt, members } => { is!(round, &u32); is!(attempt, &u32); is!(members, &Vec<String>); } } }
};
const _: () = { use quorate_demo::plain::in_own_process as This;
    fn in_own_process(a0: &std::path::Path, a1: &std::path::Path) { is!(This(a0, a1), anyhow::Result<String>); }
};
const _: () = { use quorate_demo::plain::line as This;
    fn line(a0: &quorate_crypto::merkle::Hash) { is!(This(a0), String); }
};
const _: () = { use quorate_demo::plain::retrain as This;
    fn retrain(a0: &std::path::Path) { is!(This(a0), anyhow::Result<quorate_crypto::merkle::Hash>); }
};
const _: () = { use quorate_demo::report::AloneRow as This;
    fn shape(value: &This) { match value { This { party, columns, features, metric } => { is!(party, &String); is!(columns, &usize); is!(features, &u64); is!(metric, &Option<f64>); } } }
};
const _: () = { use quorate_demo::report::AreaRow as This;
    fn shape(value: &This) { match value { This { name, area, simulated } => { is!(name, &String); is!(area, &f64); is!(simulated, &bool); } } }
};
const _: () = { use quorate_demo::report::AttackReport as This;
    fn shape(value: &This) { match value { This { attack, data, parties, liars, groups, unlike, rows, accuracy, success } => { is!(attack, &String); is!(data, &String); is!(parties, &usize); is!(liars, &usize); is!(groups, &u32); is!(unlike, &f64); is!(rows, &Vec<quorate_demo::report::AttackRow>); is!(accuracy, &Vec<quorate_demo::report::Curve>); is!(success, &Vec<quorate_demo::report::Curve>); } } }
};
const _: () = { use quorate_demo::report::AttackRow as This;
    fn shape(value: &This) { match value { This { defence, accuracy, success } => { is!(defence, &String); is!(accuracy, &f64); is!(success, &Option<f64>); } } }
};
const _: () = { use quorate_demo::report::AttemptMillis as This;
    fn phases(a0: &This) { is!(<This>::phases(a0), [(&'static str, f64); 7]); }
    fn shape(value: &This) { match value { This { train, encrypt_upload, freeze, promise, key, open, total } => { is!(train, &f64); is!(encrypt_upload, &f64); is!(freeze, &f64); is!(promise, &f64); is!(key, &f64); is!(open, &f64); is!(total, &f64); } } }
};
const _: () = { use quorate_demo::report::CostRow as This;
    fn shape(value: &This) { match value { This { epsilon, sigma, metric } => { is!(epsilon, &Option<f64>); is!(sigma, &f64); is!(metric, &quorate_demo::report::MeanAndDeviation); } } }
};
const _: () = { use quorate_demo::report::Curve as This;
    fn shape(value: &This) { match value { This { name, points } => { is!(name, &String); is!(points, &Vec<(f64, quorate_demo::report::MeanAndDeviation)>); } } }
};
const _: () = { use quorate_demo::report::DemoReport as This;
    fn shape(value: &This) { match value { This { title, scheme, data, parties, rounds, metric_name, metric, pooled_metric, model_hash, plain_model_hash, faults } => { is!(title, &String); is!(scheme, &String); is!(data, &String); is!(parties, &Vec<quorate_demo::report::PartyRow>); is!(rounds, &Vec<quorate_demo::report::RoundRow>); is!(metric_name, &String); is!(metric, &f64); is!(pooled_metric, &f64); is!(model_hash, &String); is!(plain_model_hash, &Option<String>); is!(faults, &Vec<String>); } } }
};
const _: () = { use quorate_demo::report::EpochRow as This;
    fn header() { is!(<This>::header(), String); }
    fn line(a0: &This) { is!(<This>::line(a0), String); }
    fn shape(value: &This) { match value { This { name, batches, uploads, bytes_up, bytes_sealed, ms, collect_ms, open_ms, events } => { is!(name, &String); is!(batches, &usize); is!(uploads, &u64); is!(bytes_up, &u64); is!(bytes_sealed, &u64); is!(ms, &f64); is!(collect_ms, &f64); is!(open_ms, &f64); is!(events, &Vec<String>); } } }
};
const _: () = { use quorate_demo::report::HandledRow as This;
    fn shape(value: &This) { match value { This { party, message, count, ms } => { is!(party, &String); is!(message, &String); is!(count, &u64); is!(ms, &u64); } } }
};
const _: () = { use quorate_demo::report::MeanAndDeviation as This;
    fn of(a0: &[f64]) { is!(<This>::of(a0), This); }
    fn shape(value: &This) { match value { This { mean, deviation } => { is!(mean, &f64); is!(deviation, &f64); } } }
};
const _: () = { use quorate_demo::report::PartyRow as This;
    fn shape(value: &This) { match value { This { name, rows, positives } => { is!(name, &String); is!(rows, &u64); is!(positives, &Option<u64>); } } }
};
const _: () = { use quorate_demo::report::PaymentsPhaseRow as This;
    fn shape(value: &This) { match value { This { name, ms, letters, bytes } => { is!(name, &String); is!(ms, &u64); is!(letters, &usize); is!(bytes, &u64); } } }
};
const _: () = { use quorate_demo::report::PaymentsReport as This;
    fn shape(value: &This) { match value { This { title, data, areas, together, noise, delta, result_hash, plain_result_hash, lost, phases, wire, handled, roles, faults, settings } => { is!(title, &String); is!(data, &String); is!(areas, &Vec<quorate_demo::report::AreaRow>); is!(together, &Vec<quorate_demo::report::Curve>); is!(noise, &Vec<quorate_demo::report::Curve>); is!(delta, &f64); is!(result_hash, &String); is!(plain_result_hash, &String); is!(lost, &Vec<String>); is!(phases, &Vec<quorate_demo::report::PaymentsPhaseRow>); is!(wire, &Vec<quorate_demo::report::WireRow>); is!(handled, &Vec<quorate_demo::report::HandledRow>); is!(roles, &Vec<quorate_demo::report::RoleRow>); is!(faults, &Vec<String>); is!(settings, &Vec<(String, String)>); } } }
};
const _: () = { use quorate_demo::report::RealRound as This;
    fn shape(value: &This) { match value { This { round, values, members, opened_by, metric, bytes_up, bytes_down, bytes_shares, collect_ms, promise_ms, shares_ms, open_ms } => { is!(round, &u32); is!(values, &usize); is!(members, &usize); is!(opened_by, &Vec<String>); is!(metric, &f64); is!(bytes_up, &u64); is!(bytes_down, &u64); is!(bytes_shares, &u64); is!(collect_ms, &u64); is!(promise_ms, &u64); is!(shares_ms, &u64); is!(open_ms, &u64); } } }
};
const _: () = { use quorate_demo::report::RealRun as This;
    fn shape(value: &This) { match value { This { scheme, job, epsilon, parties, holders, needed, key_calls, key_seconds, seconds, rounds, sums_equal, difference, metric, model_hash, simulated_model_hash, bytes_up, bytes_down, bytes_shares, rho_spent, epsilon_spent, table } => { is!(scheme, &String); is!(job, &String); is!(epsilon, &f64); is!(parties, &usize); is!(holders, &u32); is!(needed, &u32); is!(key_calls, &u16); is!(key_seconds, &f64); is!(seconds, &f64); is!(rounds, &usize); is!(sums_equal, &bool); is!(difference, &Option<String>); is!(metric, &f64); is!(model_hash, &String); is!(simulated_model_hash, &String); is!(bytes_up, &u64); is!(bytes_down, &u64); is!(bytes_shares, &u64); is!(rho_spent, &f64); is!(epsilon_spent, &f64); is!(table, &Vec<quorate_demo::report::RealRound>); } } }
};
const _: () = { use quorate_demo::report::RegimeRow as This;
    fn shape(value: &This) { match value { This { name, noise, metric, accuracy } => { is!(name, &String); is!(noise, &String); is!(metric, &quorate_demo::report::MeanAndDeviation); is!(accuracy, &quorate_demo::report::MeanAndDeviation); } } }
};
const _: () = { use quorate_demo::report::RoleRow as This;
    fn shape(value: &This) { match value { This { role, learns } => { is!(role, &String); is!(learns, &String); } } }
};
const _: () = { use quorate_demo::report::RoundRow as This;
    fn label(a0: &This) { is!(<This>::label(a0), String); }
    fn shape(value: &This) { match value { This { round, purpose, attempt, banks, missing, loss, metric, bytes_up, bytes_down, ms, events } => { is!(round, &u32); is!(purpose, &String); is!(attempt, &u32); is!(banks, &Vec<String>); is!(missing, &Vec<String>); is!(loss, &Option<f64>); is!(metric, &Option<f64>); is!(bytes_up, &u64); is!(bytes_down, &u64); is!(ms, &quorate_demo::report::AttemptMillis); is!(events, &Vec<String>); } } }
};
const _: () = { use quorate_demo::report::SchemeComparison as This;
    fn read(a0: &std::path::Path) { is!(<This>::read(a0), anyhow::Result<This>); }
    fn shape(value: &This) { match value { This { schemes, baseline_bits, break_even_width } => { is!(schemes, &Vec<quorate_demo::report::SchemeRow>); is!(baseline_bits, &u32); is!(break_even_width, &Option<u64>); } } }
};
const _: () = { use quorate_demo::report::SchemeRow as This;
    fn shape(value: &This) { match value { This { name, bytes_per_batch, ms_per_batch } => { is!(name, &String); is!(bytes_per_batch, &u64); is!(ms_per_batch, &f64); } } }
};
const _: () = { use quorate_demo::report::ThresholdReport as This;
    fn shape(value: &This) { match value { This { title, data, metric_name, parties, seeds, settings, regimes, by_epsilon, by_parties, runs } => { is!(title, &String); is!(data, &String); is!(metric_name, &String); is!(parties, &usize); is!(seeds, &u64); is!(settings, &Vec<(String, String)>); is!(regimes, &Vec<quorate_demo::report::RegimeRow>); is!(by_epsilon, &Vec<quorate_demo::report::Curve>); is!(by_parties, &Vec<quorate_demo::report::Curve>); is!(runs, &Vec<quorate_demo::report::RealRun>); } } }
};
const _: () = { use quorate_demo::report::TrafficRow as This;
    fn shape(value: &This) { match value { This { party, batches, uploads, repeated, bytes } => { is!(party, &String); is!(batches, &usize); is!(uploads, &u64); is!(repeated, &u64); is!(bytes, &u64); } } }
};
const _: () = { use quorate_demo::report::TreeFigures as This;
    fn new(a0: Vec<(String, f64)>, a1: Vec<(f64, bool)>, a2: Vec<quorate_demo::report::Curve>) { is!(<This>::new(a0, a1, a2), This); }
};
const _: () = { use quorate_demo::report::VerticalReport as This;
    fn shape(value: &This) { match value { This { title, data, metric_name, metric, epsilon, without_noise, pooled_metric, model_hash, plain_model_hash, common_rows, expected_rows, alone, costs, seeds, epochs, ms_per_batch, traffic, contacts, roles, faults, settings, comparison } => { is!(title, &String); is!(data, &String); is!(metric_name, &String); is!(metric, &f64); is!(epsilon, &Option<f64>); is!(without_noise, &f64); is!(pooled_metric, &Option<f64>); is!(model_hash, &String); is!(plain_model_hash, &String); is!(common_rows, &u64); is!(expected_rows, &u64); is!(alone, &Vec<quorate_demo::report::AloneRow>); is!(costs, &Vec<quorate_demo::report::CostRow>); is!(seeds, &u64); is!(epochs, &Vec<quorate_demo::report::EpochRow>); is!(ms_per_batch, &f64); is!(traffic, &Vec<quorate_demo::report::TrafficRow>); is!(contacts, &Option<(u64, u64, u64)>); is!(roles, &Vec<quorate_demo::report::RoleRow>); is!(faults, &Vec<String>); is!(settings, &Vec<(String, String)>); is!(comparison, &Option<quorate_demo::report::SchemeComparison>); } } }
};
const _: () = { use quorate_demo::report::WireRow as This;
    fn of(a0: &str) { is!(<This>::of(a0), This); }
    fn shape(value: &This) { match value { This { party, letters_out, bytes_out, letters_in, bytes_in } => { is!(party, &String); is!(letters_out, &u64); is!(bytes_out, &u64); is!(letters_in, &u64); is!(bytes_in, &u64); } } }
};
const _: () = { use quorate_demo::report::render_attack_html as This;
    fn render_attack_html(a0: &quorate_demo::report::AttackReport) { is!(This(a0), String); }
};
const _: () = { use quorate_demo::report::render_html as This;
    fn render_html(a0: &quorate_demo::report::DemoReport) { is!(This(a0), String); }
};
const _: () = { use quorate_demo::report::render_payments_html as This;
    fn render_payments_html(a0: &quorate_demo::report::PaymentsReport) { is!(This(a0), String); }
};
const _: () = { use quorate_demo::report::render_table as This;
    fn render_table(a0: &quorate_demo::report::RoundRow) { is!(This(a0), String); }
};
const _: () = { use quorate_demo::report::render_threshold_html as This;
    fn render_threshold_html(a0: &quorate_demo::report::ThresholdReport) { is!(This(a0), String); }
};
const _: () = { use quorate_demo::report::render_trees_html as This;
    fn render_trees_html(a0: &quorate_demo::report::DemoReport, a1: &quorate_demo::report::TreeFigures) { is!(This(a0, a1), String); }
};
const _: () = { use quorate_demo::report::render_vertical_html as This;
    fn render_vertical_html(a0: &quorate_demo::report::VerticalReport) { is!(This(a0), String); }
};
const _: () = { use quorate_demo::report::table_header as This;
    fn table_header(a0: &str) { is!(This(a0), String); }
};
const _: () = { use quorate_demo::run as This;
    fn run(a0: &quorate_demo::RoundsOptions) { is!(output(This(a0)), anyhow::Result<()>); }
};
const _: () = { use quorate_demo::sockets::Contacts as This;
    fn look(a0: &mut This, a1: &quorate_demo::fleet::Fleet) { is!(<This>::look(a0, a1), ()); }
    fn shape(value: &This) { match value { This { looks, to_services, elsewhere, listening } => { is!(looks, &u64); is!(to_services, &u64); is!(elsewhere, &u64); is!(listening, &u64); } } }
};
const _: () = { use quorate_demo::supervisor::ServiceProcess as This;
    fn address(a0: &This) { is!(<This>::address(a0), anyhow::Result<std::net::SocketAddr>); }
    fn address_known(a0: &This) { is!(<This>::address_known(a0), Option<std::net::SocketAddr>); }
    fn at(a0: This, a1: std::net::SocketAddr) { is!(<This>::at(a0, a1), This); }
    fn connecting(a0: &std::path::Path, a1: &str, a2: Vec<std::ffi::OsString>, a3: std::path::PathBuf) { is!(<This>::connecting(a0, a1, a2, a3), This); }
    fn ended(a0: &mut This) { is!(<This>::ended(a0), anyhow::Result<Option<std::process::ExitStatus>>); }
    fn kill(a0: &mut This) { is!(<This>::kill(a0), ()); }
    fn listening(a0: &std::path::Path, a1: &str, a2: Vec<std::ffi::OsString>, a3: std::path::PathBuf) { is!(<This>::listening(a0, a1, a2, a3), This); }
    fn log(a0: &This) { is!(<This>::log(a0), String); }
    fn log_tail(a0: &This) { is!(<This>::log_tail(a0), String); }
    fn name(a0: &This) { is!(<This>::name(a0), &str); }
    fn pid(a0: &This) { is!(<This>::pid(a0), Option<u32>); }
    fn restart(a0: &mut This) { is!(output(<This>::restart(a0)), anyhow::Result<()>); }
    fn running(a0: &mut This) { is!(<This>::running(a0), bool); }
    fn start(a0: &mut This) { is!(output(<This>::start(a0)), anyhow::Result<()>); }
    fn url(a0: &This) { is!(<This>::url(a0), anyhow::Result<String>); }
};
const _: () = { use quorate_demo::supervisor::any_port as This;
    fn any_port() { is!(This(), std::net::SocketAddr); }
};
const _: () = { use quorate_demo::supervisor::isolate_command as This;
    fn isolate_command(a0: &std::path::Path) { is!(This(a0), std::process::Command); }
};
const _: () = { use quorate_demo::supervisor::until_stopped as This;
    fn until_stopped(a0: impl Future<Output = anyhow::Result<()>>) { is!(output(This(a0)), anyhow::Result<()>); }
};
const _: () = { use quorate_demo::table_args::TableArgs as This;
    fn options(a0: &This) { is!(<This>::options(a0), quorate_client::table::ReadOptions); }
};
const _: () = { use quorate_demo::threshold::RUNS as This;
    fn constant() { is!(&This, &[&str; 2]); }
};
const _: () = { use quorate_demo::threshold::ThresholdDemoModel as This;
    fn shape(value: &This) { match value { This::Id3 {} => {} This::Svm {} => {} This::Nn {} => {} } }
};
const _: () = { use quorate_demo::threshold::ThresholdOptions as This;
    fn shape(value: &This) { match value { This { model, data, target, categorical, reading, scheme, parties, rounds, epsilon, delta, seeds, seed, fold, sweep, json, out, keep } => { is!(model, &quorate_demo::threshold::ThresholdDemoModel); is!(data, &Option<String>); is!(target, &Option<String>); is!(categorical, &Vec<String>); is!(reading, &quorate_client::table::ReadOptions); is!(scheme, &Option<String>); is!(parties, &usize); is!(rounds, &Option<u32>); is!(epsilon, &Option<f64>); is!(delta, &Option<f64>); is!(seeds, &u64); is!(seed, &u64); is!(fold, &u32); is!(sweep, &bool); is!(json, &Option<std::path::PathBuf>); is!(out, &std::path::PathBuf); is!(keep, &bool); } } }
};
const _: () = { use quorate_demo::threshold::run as This;
    fn run(a0: &quorate_demo::threshold::ThresholdOptions) { is!(output(This(a0)), anyhow::Result<()>); }
};
const _: () = { use quorate_demo::vertical::Cut as This;
    fn parse(a0: &str) { is!(<This>::parse(a0), This); }
    fn shape(value: &This) { match value { This::Known {} => {} This::Even { 0: f0 } => { is!(f0, &usize); } This::Named { 0: f0 } => { is!(f0, &Vec<Vec<String>>); } } }
};
const _: () = { use quorate_demo::vertical::VerticalOptions as This;
    fn shape(value: &This) { match value { This { data, target, categorical, reading, cut, model, epochs, epsilon, static_features, seeds, seed, fold, faults, sweep, compare, json, out, keep } => { is!(data, &Option<String>); is!(target, &Option<String>); is!(categorical, &Vec<String>); is!(reading, &quorate_client::table::ReadOptions); is!(cut, &quorate_demo::vertical::Cut); is!(model, &quorate_protocols::workload::VerticalModel); is!(epochs, &Option<u32>); is!(epsilon, &Option<f64>); is!(static_features, &bool); is!(seeds, &u64); is!(seed, &u64); is!(fold, &u32); is!(faults, &bool); is!(sweep, &bool); is!(compare, &Option<std::path::PathBuf>); is!(json, &Option<std::path::PathBuf>); is!(out, &std::path::PathBuf); is!(keep, &bool); } } }
};
const _: () = { use quorate_demo::vertical::run as This;
    fn run(a0: &quorate_demo::vertical::VerticalOptions) { is!(output(This(a0)), anyhow::Result<()>); }
};
const _: () = { use quorate_lab::MatrixArgs as This;
    fn shape(value: &This) { match value { This { minutes, parties, dims, bits, schemes, also, out, again, json } => { is!(minutes, &f64); is!(parties, &Vec<u32>); is!(dims, &Vec<u64>); is!(bits, &Vec<u32>); is!(schemes, &Vec<String>); is!(also, &Vec<std::path::PathBuf>); is!(out, &std::path::PathBuf); is!(again, &bool); is!(json, &bool); } } }
};
const _: () = { use quorate_lab::PhaseTimes as This;
    fn shape(value: &This) { match value { This { party_keys, party_submit, authority_keys, authority_open, holder_open, aggregator_add, aggregator_open } => { is!(party_keys, &Option<f64>); is!(party_submit, &f64); is!(authority_keys, &Option<f64>); is!(authority_open, &Option<f64>); is!(holder_open, &Option<f64>); is!(aggregator_add, &f64); is!(aggregator_open, &f64); } } }
};
const _: () = { use quorate_lab::SecurityLevel as This;
    fn shape(value: &This) { match value { This { security_bits, parameters } => { is!(security_bits, &u32); is!(parameters, &String); } } }
};
const _: () = { use quorate_lab::SumCase as This;
    fn shape(value: &This) { match value { This { parties, gone, dim, bits } => { is!(parties, &u32); is!(gone, &u32); is!(dim, &u64); is!(bits, &u32); } } }
};
const _: () = { use quorate_lab::SumFigures as This;
    fn shape(value: &This) { match value { This { message_rounds, ms, bytes, memory_bytes, exact } => { is!(message_rounds, &usize); is!(ms, &quorate_lab::PhaseTimes); is!(bytes, &quorate_lab::SumTraffic); is!(memory_bytes, &Option<u64>); is!(exact, &bool); } } }
};
const _: () = { use quorate_lab::SumTraffic as This;
    fn shape(value: &This) { match value { This { keys_up, keys_down, party_up, party_down, authority_up, authority_down, holder_up, holder_down } => { is!(keys_up, &u64); is!(keys_down, &u64); is!(party_up, &u64); is!(party_down, &u64); is!(authority_up, &u64); is!(authority_down, &u64); is!(holder_up, &u64); is!(holder_down, &u64); } } }
};
const _: () = { use quorate_lab::clock::clock_ns as This;
    fn clock_ns() { is!(This(any::<_>()), u64); }
};
const _: () = { use quorate_lab::clock::cpu_ns as This;
    fn cpu_ns() { is!(This(), u64); }
};
const _: () = { use quorate_lab::clock::peak_rss_bytes as This;
    fn peak_rss_bytes() { is!(This(), Option<u64>); }
};
const _: () = { use quorate_lab::clock::process_ms as This;
    fn process_ms<T>(a0: impl FnOnce() -> T) { is!(This::<T>(a0), (f64, T)); }
};
const _: () = { use quorate_lab::clock::process_ns as This;
    fn process_ns<T>(a0: impl FnOnce() -> T) { is!(This::<T>(a0), (u64, T)); }
};
const _: () = { use quorate_lab::html::CLOSE as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_lab::html::bytes as This;
    fn bytes(a0: u64) { is!(This(a0), String); }
};
const _: () = { use quorate_lab::html::millis as This;
    fn millis(a0: f64) { is!(This(a0), String); }
};
const _: () = { use quorate_lab::html::open as This;
    fn open(a0: &mut core::fmt::Formatter<'_>, a1: &str) { is!(This(a0, a1), core::fmt::Result); }
};
const _: () = { use quorate_lab::keys::MadeKey as This;
    fn shape(value: &This) { match value { This { public, shares, threshold, is_known, all_ns, each_ms, bytes } => { is!(public, &Vec<u8>); is!(shares, &Vec<quorate_crypto::threshold::KeySecret>); is!(threshold, &u32); is!(is_known, &bool); is!(all_ns, &u64); is!(each_ms, &[f64; 2]); is!(bytes, &[u64; 2]); } } }
};
const _: () = { use quorate_lab::keys::draw as This;
    fn draw(a0: &str, a1: u64, a2: u64) { is!(This(a0, a1, a2), [u8; 32]); }
};
const _: () = { use quorate_lab::keys::identity as This;
    fn identity(a0: u64, a1: u64) { is!(This(a0, a1), quorate_crypto::keys::Identity); }
};
const _: () = { use quorate_lab::keys::make as This;
    fn make(a0: &dyn quorate_crypto::threshold::KeyMaking, a1: (u32, u32), a2: u64, a3: bool) { is!(This(a0, a1, a2, a3), anyhow::Result<quorate_lab::keys::MadeKey>); }
};
const _: () = { use quorate_lab::main as This;
    fn main(a0: Vec<Box<dyn quorate_lab::matrix::MeasuredScheme>>) { is!(This(a0), std::process::ExitCode); }
};
const _: () = { use quorate_lab::matrix::Matrix as This;
    fn shape(value: &This) { match value { This { version, processor, clock, schemes, rows } => { is!(version, &String); is!(processor, &String); is!(clock, &String); is!(schemes, &Vec<quorate_lab::matrix::SchemeInfoRow>); is!(rows, &Vec<quorate_lab::matrix::MatrixRow>); } } }
};
const _: () = { use quorate_lab::matrix::MatrixRow as This;
    fn shape(value: &This) { match value { This { scheme, case, figures, left_out, seconds } => { is!(scheme, &String); is!(case, &quorate_lab::SumCase); is!(figures, &Option<quorate_lab::SumFigures>); is!(left_out, &Option<String>); is!(seconds, &f64); } } }
};
const _: () = { use quorate_lab::matrix::MeasuredScheme as This;
    fn about<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::about(a0), quorate_lab::matrix::SchemeInfoRow); }
    fn build<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::build(a0), Option<String>); }
    fn describe_security<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::describe_security(a0), Option<quorate_lab::SecurityLevel>); }
    fn measure<Implementor: This>(a0: &mut Implementor, a1: &quorate_lab::SumCase) { is!(<Implementor as This>::measure(a0, a1), anyhow::Result<quorate_lab::SumFigures>); }
};
const _: () = { use quorate_lab::matrix::SchemeInfoRow as This;
    fn of(a0: &quorate_crypto::sum::SchemeInfo) { is!(<This>::of(a0), This); }
    fn shape(value: &This) { match value { This { name, family, source, leakage, served, learns } => { is!(name, &String); is!(family, &quorate_crypto::sum::Family); is!(source, &String); is!(leakage, &String); is!(served, &bool); is!(learns, &Vec<[String; 2]>); } } }
};
const _: () = { use quorate_lab::mix as This;
    fn mix(a0: u64) { is!(This(a0), u64); }
};
const _: () = { use quorate_lab::run as This;
    fn run(a0: &quorate_lab::MatrixArgs, a1: Vec<Box<dyn quorate_lab::matrix::MeasuredScheme>>) { is!(This(a0, a1), anyhow::Result<()>); }
};
const _: () = { use quorate_lab::scheme as This;
    fn scheme(a0: &'static dyn quorate_crypto::sum::SumScheme) { is!(This(a0), Box<dyn quorate_lab::matrix::MeasuredScheme>); }
};
const _: () = { use quorate_lab::value as This;
    fn value(a0: u32, a1: u64, a2: u64, a3: u64) { is!(This(a0, a1, a2, a3), i64); }
};
const _: () = { use quorate_lab::with_security as This;
    fn with_security(a0: Box<dyn quorate_lab::matrix::MeasuredScheme>, a1: u32, a2: &str) { is!(This(a0, a1, a2), Box<dyn quorate_lab::matrix::MeasuredScheme>); }
};
const _: () = { use quorate_models::job::JobFileKey as This;
    fn shape(value: &This) { match value { This { path, value_type, is_required, default, limits, description, .. } => { is!(path, &String); is!(value_type, &String); is!(is_required, &bool); is!(default, &String); is!(limits, &String); is!(description, &String); } } }
};
const _: () = { use quorate_protocols::aggregator::AggregatorMachine as This;
    fn admit<Implementor: This>(a0: &Implementor, a1: u64, a2: &quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>) { is!(<Implementor as This>::admit(a0, a1, a2), Result<quorate_protocols::wire::Verified<quorate_protocols::round::messages::SubmitHeader>, quorate_protocols::rejection::Rejection>); }
    fn deadline_ms<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::deadline_ms(a0), Option<u64>); }
    fn is_shown<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::sum::Label, a2: &quorate_protocols::ids::Name) { is!(<Implementor as This>::is_shown(a0, a1, a2), bool); }
    fn live_labels<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::live_labels(a0), Vec<quorate_crypto::sum::Label>); }
    fn manifest<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::manifest(a0), &quorate_protocols::job::Manifest); }
    fn most_bytes<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::most_bytes(a0), Result<u64, quorate_protocols::rejection::Rejection>); }
    fn outcome<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::outcome(a0), Option<&quorate_protocols::job::Outcome>); }
    fn package<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::package(a0), Option<quorate_protocols::job::JobPackage>); }
    fn register<Implementor: This>(a0: &quorate_protocols::machine::Context<'_>, a1: quorate_protocols::job::Manifest) { is!(<Implementor as This>::register(a0, a1), Result<(Implementor, quorate_protocols::aggregator::Outputs<Implementor::Work>), quorate_protocols::rejection::Rejection>); }
    fn requests<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::requests(a0), quorate_protocols::aggregator::Outputs<Implementor::Work>); }
    fn transit<Implementor: This>(a0: Implementor, a1: &mut quorate_protocols::machine::Context<'_>, a2: Implementor::Event) { is!(<Implementor as This>::transit(a0, a1, a2), Result<(Implementor, quorate_protocols::aggregator::Outputs<Implementor::Work>), quorate_protocols::machine::Bug>); }
};
const _: () = { use quorate_protocols::aggregator::JobEvent as This;
    fn shape(value: &This) { match value { This::Message { from, message } => { is!(from, &quorate_protocols::machine::Peer); is!(message, &Box<quorate_protocols::round::messages::Message>); } This::Refused { by, request, refusal } => { is!(by, &quorate_protocols::ids::Name); is!(request, &Box<quorate_protocols::round::messages::Message>); is!(refusal, &quorate_protocols::rejection::Rejection); } This::Wake {} => {} This::Cancel {} => {} } }
};
const _: () = { use quorate_protocols::aggregator::Outputs as This;
    fn alias<W>(value: &(Vec<quorate_protocols::machine::Output<quorate_protocols::round::messages::Message, W>>)) { is!(value, &This<W>); }
};
const _: () = { use quorate_protocols::checks::Check as This;
    fn ALL() { is!(&<This>::ALL, &[This; 41]); }
    fn shape(value: &This) { match value { This::Signature {} => {} This::Label {} => {} This::Floor {} => {} This::Indicator {} => {} This::OneOpening {} => {} This::Tombstones {} => {} This::AllPromises {} => {} This::Enrolled {} => {} This::ModelHash {} => {} This::LabelOnce {} => {} This::Late {} => {} This::CheckSlot {} => {} This::Minima {} => {} This::ModelOnce {} => {} This::Budget {} => {} This::OneShare {} => {} This::KeyPosts {} => {} This::Witness {} => {} This::KeyEpoch {} => {} This::OneSet {} => {} This::NoGap {} => {} This::OneGroup {} => {} This::FreshMasks {} => {} This::Agreement {} => {} This::SameValues {} => {} This::MembersOnly {} => {} This::Companions {} => {} This::Bound {} => {} This::BoundSeed {} => {} This::BoundHeader {} => {} This::BoundAnswers {} => {} This::SealedKey {} => {} This::StepOnce {} => {} This::FreshRun {} => {} This::RunBinding {} => {} This::OneSearch {} => {} This::SealedShape {} => {} This::SealedPolicy {} => {} This::SumTag {} => {} This::JobKeyCertified {} => {} This::HybridKey {} => {} } }
};
const _: () = { use quorate_protocols::checks::disable as This;
    fn disable(a0: Option<quorate_protocols::checks::Check>) { is!(This(a0), ()); }
};
const _: () = { use quorate_protocols::checks::holds as This;
    fn holds(a0: quorate_protocols::checks::Check, a1: bool) { is!(This(a0, a1), bool); }
};
const _: () = { use quorate_protocols::continuity::MAX_SUCCESSIONS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::continuity::SignedSuccession as This;
    fn new(a0: quorate_protocols::continuity::Succession, a1: &quorate_crypto::keys::Identity, a2: &quorate_crypto::keys::Identity) { is!(<This>::new(a0, a1, a2), This); }
    fn old(a0: &This) { is!(<This>::old(a0), Result<quorate_protocols::job::AuthorityKey, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::continuity::Succession as This;
    fn shape(value: &This) { match value { This { tenant, old, new } => { is!(tenant, &quorate_protocols::ids::Name); is!(old, &quorate_protocols::job::AuthorityKey); is!(new, &quorate_protocols::job::AuthorityKey); } } }
};
const _: () = { use quorate_protocols::continuity::check_own_keys as This;
    fn check_own_keys(a0: u32, a1: &quorate_protocols::job::Manifest, a2: &quorate_protocols::ids::Name) { is!(This(a0, a1, a2), Result<(), quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::continuity::check_witness as This;
    fn check_witness(a0: u64, a1: u64) { is!(This(a0, a1), Result<(), quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::continuity::follow as This;
    fn follow(a0: &quorate_protocols::ids::Name, a1: &quorate_protocols::job::AuthorityKey, a2: &[quorate_protocols::continuity::SignedSuccession], a3: &quorate_protocols::job::AuthorityKey) { is!(This(a0, a1, a2, a3), Result<(), quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::continuity::keys_retired as This;
    fn keys_retired(a0: &quorate_protocols::ids::Name) { is!(This(a0), quorate_protocols::rejection::Rejection); }
};
const _: () = { use quorate_protocols::enrol::Enroll as This;
    fn shape(value: &This) { match value { This { tenant, entry } => { is!(tenant, &quorate_protocols::ids::Name); is!(entry, &quorate_protocols::job::RosterEntry); } } }
};
const _: () = { use quorate_protocols::enrol::EnrollRequest as This;
    fn check(a0: &This, a1: &quorate_protocols::ids::Name, a2: Option<&quorate_protocols::job::RosterEntry>) { is!(<This>::check(a0, a1, a2), Result<quorate_protocols::wire::Verified<quorate_protocols::enrol::Enroll>, quorate_protocols::rejection::Rejection>); }
    fn new(a0: quorate_protocols::enrol::Enroll, a1: &quorate_crypto::keys::Identity, a2: Option<&quorate_crypto::keys::Identity>) { is!(<This>::new(a0, a1, a2), This); }
    fn shape(value: &This) { match value { This { enroll, previous } => { is!(enroll, &quorate_protocols::wire::Signed<quorate_protocols::enrol::Enroll>); is!(previous, &Option<quorate_protocols::wire::Signature>); } } }
};
const _: () = { use quorate_protocols::enrol::Enrolled as This;
    fn shape(value: &This) { match value { This { authority, verify, exchange, authority_epoch, tenant, entry } => { is!(authority, &quorate_protocols::ids::Name); is!(verify, &quorate_crypto::keys::VerifyKey); is!(exchange, &quorate_crypto::keys::ExchangeKey); is!(authority_epoch, &u32); is!(tenant, &quorate_protocols::ids::Name); is!(entry, &quorate_protocols::job::RosterEntry); } } }
};
const _: () = { use quorate_protocols::fedv::CARD as This;
    fn constant() { is!(&This, &quorate_protocols::security_properties::SecurityProperties); }
};
const _: () = { use quorate_protocols::fedv::PROTOCOL_ID as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_protocols::fedv::ScoreExposure as This;
    fn check_columns(a0: &This, a1: &quorate_protocols::job::Manifest, a2: &std::collections::BTreeSet<quorate_protocols::ids::Name>) { is!(<This>::check_columns(a0, a1, a2), Result<(), quorate_protocols::rejection::Rejection>); }
    fn over(a0: &This, a1: &quorate_protocols::job::Manifest, a2: std::collections::BTreeSet<quorate_protocols::ids::Name>) { is!(<This>::over(a0, a1, a2), Result<This, quorate_protocols::rejection::Rejection>); }
    fn with(a0: &This, a1: &quorate_protocols::job::Manifest, a2: &[quorate_protocols::job::RosterEntry]) { is!(<This>::with(a0, a1, a2), Result<This, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::fedv::aggregator::Intersect as This;
    fn shape(value: &This) { match value { This { label, lists } => { is!(label, &quorate_crypto::sum::Label); is!(lists, &Vec<(quorate_protocols::ids::Name, quorate_protocols::round::messages::BlobRef)>); } } }
};
const _: () = { use quorate_protocols::fedv::aggregator::VerticalAggregatorEvent as This;
    fn shape(value: &This) { match value { This::Message { 0: f0 } => { is!(f0, &Box<quorate_protocols::round::messages::Message>); } This::Refused { by, refusal } => { is!(by, &quorate_protocols::ids::Name); is!(refusal, &quorate_protocols::rejection::Rejection); } This::Intersected { label, outcome } => { is!(label, &quorate_crypto::sum::Label); is!(outcome, &Result<quorate_protocols::round::messages::BlobRef, quorate_protocols::rejection::Rejection>); } This::Wake {} => {} This::Cancel {} => {} } }
};
const _: () = { use quorate_protocols::fedv::aggregator::VerticalAggregatorJob as This;
    fn admit(a0: &This, a1: &quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>) { is!(<This>::admit(a0, a1), Result<quorate_protocols::wire::Verified<quorate_protocols::round::messages::SubmitHeader>, quorate_protocols::rejection::Rejection>); }
    fn approvals(a0: &This) { is!(<This>::approvals(a0), Option<Vec<quorate_protocols::wire::Signed<quorate_protocols::job::Approval>>>); }
    fn create(a0: &quorate_protocols::machine::Context<'_>, a1: quorate_protocols::job::Manifest) { is!(<This>::create(a0, a1), Result<(This, Vec<quorate_protocols::fedv::aggregator::VerticalAggregatorOutput>), quorate_protocols::rejection::Rejection>); }
    fn deadline_ms(a0: &This) { is!(<This>::deadline_ms(a0), Option<u64>); }
    fn handle(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: quorate_protocols::fedv::aggregator::VerticalAggregatorEvent) { is!(<This>::handle(a0, a1, a2), Result<(This, Vec<quorate_protocols::fedv::aggregator::VerticalAggregatorOutput>), quorate_protocols::machine::Bug>); }
    fn has_joined(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::has_joined(a0, a1), bool); }
    fn is_frozen(a0: &This, a1: &quorate_crypto::sum::Label, a2: &quorate_protocols::ids::Name) { is!(<This>::is_frozen(a0, a1, a2), bool); }
    fn live_labels(a0: &This) { is!(<This>::live_labels(a0), Vec<quorate_crypto::sum::Label>); }
    fn manifest(a0: &This) { is!(<This>::manifest(a0), &quorate_protocols::job::Manifest); }
    fn most_bytes(a0: &This) { is!(<This>::most_bytes(a0), u64); }
    fn outcome(a0: &This) { is!(<This>::outcome(a0), Option<&quorate_protocols::job::Outcome>); }
    fn package(a0: &This) { is!(<This>::package(a0), Option<quorate_protocols::job::JobPackage>); }
    fn requests(a0: &This) { is!(<This>::requests(a0), Vec<quorate_protocols::fedv::aggregator::VerticalAggregatorOutput>); }
    fn status(a0: &This) { is!(<This>::status(a0), quorate_protocols::fedv::aggregator::VerticalStatus); }
    fn uploads(a0: &This, a1: &quorate_crypto::sum::Label) { is!(<This>::uploads(a0, a1), Option<Vec<(quorate_protocols::ids::Name, quorate_protocols::round::messages::BlobRef)>>); }
    fn view(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::view(a0, a1), quorate_protocols::fedv::messages::VerticalPartyView); }
};
const _: () = { use quorate_protocols::fedv::aggregator::VerticalAggregatorOutput as This;
    fn alias(value: &(quorate_protocols::machine::Output<quorate_protocols::round::messages::Message, quorate_protocols::fedv::aggregator::Intersect>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::fedv::aggregator::VerticalStatus as This;
    fn shape(value: &This) { match value { This { phase, epoch, batch, attempt, opened, batches, parties, missing, left } => { is!(phase, &String); is!(epoch, &u32); is!(batch, &u32); is!(attempt, &u16); is!(opened, &u64); is!(batches, &u32); is!(parties, &Vec<quorate_protocols::ids::Name>); is!(missing, &Vec<quorate_protocols::ids::Name>); is!(left, &Vec<(quorate_protocols::ids::Name, quorate_protocols::rejection::Code)>); } } }
};
const _: () = { use quorate_protocols::fedv::align::AlignedRows as This;
    fn shape(value: &This) { match value { This { count, order, holder } => { is!(count, &u32); is!(order, &quorate_crypto::merkle::Hash); is!(holder, &quorate_protocols::job::RosterEntry); } } }
};
const _: () = { use quorate_protocols::fedv::align::Next as This;
    fn shape(value: &This) { match value { This::Wait {} => {} This::Send { 0: f0 } => { is!(f0, &Vec<quorate_protocols::round::messages::Message>); } This::Tags { 0: f0 } => { is!(f0, &quorate_protocols::fedv::align::Tags); } This::Align { 0: f0, 1: f1 } => { is!(f0, &quorate_protocols::fedv::align::Tags); is!(f1, &quorate_protocols::round::messages::BlobRef); } } }
};
const _: () = { use quorate_protocols::fedv::align::Tags as This;
    fn shape(value: &This) { match value { This { epoch, label, group, holder } => { is!(epoch, &quorate_crypto::merkle::Hash); is!(label, &quorate_crypto::sum::Label); is!(group, &quorate_crypto::psi::GroupKey); is!(holder, &quorate_protocols::job::RosterEntry); } } }
};
const _: () = { use quorate_protocols::fedv::align::align_label as This;
    fn align_label(a0: &quorate_crypto::merkle::Hash) { is!(This(a0), quorate_crypto::sum::Label); }
};
const _: () = { use quorate_protocols::fedv::align::next as This;
    fn next(a0: &quorate_protocols::fedv::work::Participant<'_>, a1: &quorate_protocols::job::RosterEntry, a2: u32, a3: &quorate_protocols::fedv::messages::VerticalPartyView) { is!(This(a0, a1, a2, a3), Result<quorate_protocols::fedv::align::Next, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::fedv::align::tags_header as This;
    fn tags_header(a0: &quorate_protocols::fedv::work::Participant<'_>, a1: &quorate_protocols::job::RosterEntry, a2: quorate_crypto::sum::Label, a3: quorate_crypto::sum::Nonce, a4: quorate_protocols::round::messages::BlobRef) { is!(This(a0, a1, a2, a3, a4), quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>); }
};
const _: () = { use quorate_protocols::fedv::authority::EvaluateBatch as This;
    fn answer(a0: &This, a1: &quorate_crypto::keys::Identity, a2: &quorate_crypto::merkle::Hash) { is!(<This>::answer(a0, a1, a2), Result<quorate_protocols::round::messages::Message, quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This { batch, blinded } => { is!(batch, &u32); is!(blinded, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::fedv::authority::VerticalAuthorityJob as This;
    fn approval(a0: &This) { is!(<This>::approval(a0), &quorate_protocols::wire::Verified<quorate_protocols::job::Approval>); }
    fn handle(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: &dyn quorate_protocols::round::authority::Directory, a3: quorate_protocols::round::messages::Message) { is!(<This>::handle(a0, a1, a2, a3), Result<(This, Vec<quorate_protocols::fedv::authority::VerticalAuthorityOutput>), quorate_protocols::machine::Bug>); }
    fn inherit(a0: &mut This, a1: Option<&This>) { is!(<This>::inherit(a0, a1), Result<(), quorate_protocols::rejection::Rejection>); }
    fn manifest(a0: &This) { is!(<This>::manifest(a0), &quorate_protocols::job::Manifest); }
    fn register(a0: &quorate_protocols::machine::Context<'_>, a1: &quorate_protocols::ids::Name, a2: u32, a3: &quorate_protocols::job::AcceptanceMinimums, a4: quorate_protocols::job::Manifest) { is!(<This>::register(a0, a1, a2, a3, a4), Result<(This, Vec<quorate_protocols::fedv::authority::VerticalAuthorityOutput>), quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::fedv::authority::VerticalAuthorityOutput as This;
    fn alias(value: &(quorate_protocols::machine::Output<quorate_protocols::round::messages::Message, quorate_protocols::fedv::authority::EvaluateBatch>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::fedv::check_epoch as This;
    fn check_epoch(a0: &quorate_protocols::job::Manifest, a1: &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::EpochOpen>) { is!(This(a0, a1), Result<quorate_protocols::wire::Verified<quorate_protocols::fedv::messages::EpochOpen>, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::fedv::executor::BatchOpening as This;
    fn shape(value: &This) { match value { This { scores, residuals } => { is!(scores, &zeroize::Zeroizing<Vec<i64>>); is!(residuals, &zeroize::Zeroizing<Vec<i64>>); } } }
};
const _: () = { use quorate_protocols::fedv::executor::Executor as This;
    fn apply(a0: &This<'_>, a1: quorate_crypto::sum::Nonce, a2: &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Gradient>) { is!(<This<'_>>::apply(a0, a1, a2), Result<quorate_protocols::fedv::linear::PartyWeights, quorate_protocols::rejection::Rejection>); }
    fn combine(a0: &This<'_>, a1: &quorate_protocols::fedv::messages::BatchFreeze, a2: &[&[u8]], a3: &[i64], a4: &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ProductKey>]) { is!(<This<'_>>::combine(a0, a1, a2, a3, a4), Result<(Vec<quorate_protocols::fedv::messages::Gradient>, quorate_protocols::fedv::linear::PartyWeights), quorate_protocols::rejection::Rejection>); }
    fn encrypt(a0: &This<'_>, a1: quorate_crypto::sum::Nonce) { is!(<This<'_>>::encrypt(a0, a1), Result<Vec<u8>, quorate_protocols::rejection::Rejection>); }
    fn open(a0: &This<'_>, a1: &[&[u8]], a2: &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ScoreKey>]) { is!(<This<'_>>::open(a0, a1, a2), Result<quorate_protocols::fedv::executor::BatchOpening, quorate_protocols::rejection::Rejection>); }
    fn product_asks(a0: &This<'_>, a1: &[i64]) { is!(<This<'_>>::product_asks(a0, a1), Result<Vec<quorate_protocols::fedv::messages::ProductAsk>, quorate_protocols::rejection::Rejection>); }
    fn shape<'a>(value: &This<'a>) { match value { This { own, epoch, batch, features, targets, weights } => { is!(own, &quorate_protocols::fedv::work::Participant<'a>); is!(epoch, &&'a quorate_protocols::fedv::messages::EpochOpen); is!(batch, &quorate_protocols::fedv::work::PartyBatch<'a>); is!(features, &&'a quorate_protocols::fedv::linear::PartyFeatures); is!(targets, &Option<&'a quorate_protocols::fedv::linear::Targets>); is!(weights, &&'a quorate_protocols::fedv::linear::PartyWeights); } } }
};
const _: () = { use quorate_protocols::fedv::label_account as This;
    fn label_account(a0: &quorate_protocols::ids::Name) { is!(This(a0), quorate_protocols::ids::Name); }
};
const _: () = { use quorate_protocols::fedv::label_charge as This;
    fn label_charge(a0: &quorate_protocols::job::Manifest) { is!(This(a0), Option<quorate_protocols::policy::Charge>); }
};
const _: () = { use quorate_protocols::fedv::linear::FEATURE_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::fedv::linear::FEATURE_CLIP as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::fedv::linear::PartyFeatures as This;
    fn columns(a0: &This) { is!(<This>::columns(a0), usize); }
    fn new(a0: usize, a1: impl Iterator<Item = f64>) { is!(<This>::new(a0, a1), This); }
    fn row(a0: &This, a1: u32) { is!(<This>::row(a0, a1), &[i32]); }
    fn rows(a0: &This) { is!(<This>::rows(a0), usize); }
    fn select(a0: &This, a1: &[u32]) { is!(<This>::select(a0, a1), This); }
    fn write_columns(a0: &This, a1: &[usize], a2: &[u32], a3: &mut Vec<u8>) { is!(<This>::write_columns(a0, a1, a2, a3), ()); }
};
const _: () = { use quorate_protocols::fedv::linear::PartyWeights as This;
    fn bias(a0: &This) { is!(<This>::bias(a0), &[i64]); }
    fn fixed(a0: &This) { is!(<This>::fixed(a0), &[i64]); }
    fn hash(a0: &This) { is!(<This>::hash(a0), quorate_crypto::merkle::Hash); }
    fn initial(a0: &quorate_crypto::secret::Secret<[u8; 32]>, a1: usize, a2: usize, a3: bool) { is!(<This>::initial(a0, a1, a2, a3), This); }
    fn kept(a0: &This, a1: &quorate_protocols::workload::VerticalSpec) { is!(<This>::kept(a0, a1), Vec<usize>); }
    fn outputs(a0: &This) { is!(<This>::outputs(a0), usize); }
    fn scores(a0: &This, a1: &quorate_protocols::fedv::linear::PartyFeatures, a2: &[u32]) { is!(<This>::scores(a0, a1, a2), zeroize::Zeroizing<Vec<i64>>); }
    fn step(a0: &mut This, a1: &quorate_protocols::workload::VerticalSpec, a2: usize, a3: &[i64], a4: &[i64]) { is!(<This>::step(a0, a1, a2, a3, a4), ()); }
    fn step_columns(a0: &mut This, a1: &quorate_protocols::workload::VerticalSpec, a2: usize, a3: &[usize], a4: &[i64]) { is!(<This>::step_columns(a0, a1, a2, a3, a4), ()); }
    fn with_selection(a0: This, a1: &quorate_protocols::workload::VerticalSpec, a2: &quorate_protocols::fedv::linear::PartyFeatures) { is!(<This>::with_selection(a0, a1, a2), This); }
};
const _: () = { use quorate_protocols::fedv::linear::RESIDUAL_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::fedv::linear::RESIDUAL_CLIP as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::fedv::linear::TARGET_CLIP as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::fedv::linear::Targets as This;
    fn real(a0: impl Iterator<Item = f64>) { is!(<This>::real(a0), This); }
    fn select(a0: &This, a1: &[u32]) { is!(<This>::select(a0, a1), This); }
    fn shape(value: &This) { match value { This::Real { 0: f0 } => { is!(f0, &Vec<i64>); } This::Classes { 0: f0 } => { is!(f0, &Vec<u32>); } } }
};
const _: () = { use quorate_protocols::fedv::linear::WEIGHT_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::fedv::linear::WEIGHT_CLIP as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::fedv::linear::batches as This;
    fn batches(a0: &[u32], a1: usize, a2: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(This(a0, a1, a2), Vec<Vec<u32>>); }
};
const _: () = { use quorate_protocols::fedv::linear::decisions as This;
    fn decisions(a0: quorate_protocols::workload::VerticalModel, a1: &[i64]) { is!(This(a0, a1), Vec<f64>); }
};
const _: () = { use quorate_protocols::fedv::linear::label_sampler as This;
    fn label_sampler(a0: &quorate_protocols::workload::VerticalSpec) { is!(This(a0), Result<Option<quorate_crypto::dp::DiscreteGaussian>, quorate_crypto::dp::DpError>); }
};
const _: () = { use quorate_protocols::fedv::linear::label_sensitivity as This;
    fn label_sensitivity(a0: &quorate_protocols::workload::VerticalSpec) { is!(This(a0), f64); }
};
const _: () = { use quorate_protocols::fedv::linear::label_sigma as This;
    fn label_sigma(a0: &quorate_protocols::workload::VerticalSpec) { is!(This(a0), Option<f64>); }
};
const _: () = { use quorate_protocols::fedv::linear::own_products as This;
    fn own_products(a0: &quorate_protocols::fedv::linear::PartyFeatures, a1: &[u32], a2: &[i64]) { is!(This(a0, a1, a2), zeroize::Zeroizing<Vec<i64>>); }
};
const _: () = { use quorate_protocols::fedv::linear::residuals as This;
    fn residuals(a0: &quorate_protocols::workload::VerticalSpec, a1: &quorate_protocols::fedv::linear::Targets, a2: &[u32], a3: &[i64], a4: &quorate_crypto::secret::Secret<[u8; 32]>) { is!(This(a0, a1, a2, a3, a4), Result<zeroize::Zeroizing<Vec<i64>>, quorate_crypto::dp::DpError>); }
};
const _: () = { use quorate_protocols::fedv::messages::BatchFields as This;
    fn label(a0: &This, a1: &quorate_protocols::job::Manifest) { is!(<This>::label(a0, a1), quorate_crypto::sum::Label); }
    fn position(a0: &This) { is!(<This>::position(a0), (u32, u32)); }
    fn shape(value: &This) { match value { This { manifest, epoch, counter, attempt, purpose, rows, roster_root, order, permutation, previous } => { is!(manifest, &quorate_crypto::merkle::Hash); is!(epoch, &u32); is!(counter, &u32); is!(attempt, &u16); is!(purpose, &quorate_protocols::fedv::messages::BatchPurpose); is!(rows, &u32); is!(roster_root, &quorate_crypto::merkle::Hash); is!(order, &quorate_crypto::merkle::Hash); is!(permutation, &quorate_crypto::merkle::Hash); is!(previous, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::fedv::messages::BatchFreeze as This;
    fn shape(value: &This) { match value { This { epoch, open, members, features } => { is!(epoch, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::EpochOpen>); is!(open, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::BatchOpen>); is!(members, &Vec<quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>>); is!(features, &Vec<quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>>); } } }
};
const _: () = { use quorate_protocols::fedv::messages::BatchOpen as This;
    fn shape(value: &This) { match value { This { fields, deadline_ms } => { is!(fields, &quorate_protocols::fedv::messages::BatchFields); is!(deadline_ms, &u64); } } }
};
const _: () = { use quorate_protocols::fedv::messages::BatchPurpose as This;
    fn shape(value: &This) { match value { This::Train {} => {} This::Score {} => {} } }
};
const _: () = { use quorate_protocols::fedv::messages::BatchScored as This;
    fn shape(value: &This) { match value { This { label } => { is!(label, &quorate_crypto::sum::Label); } } }
};
const _: () = { use quorate_protocols::fedv::messages::Commit as This;
    fn shape(value: &This) { match value { This { epoch, party, commitment, identifiers } => { is!(epoch, &quorate_crypto::merkle::Hash); is!(party, &quorate_protocols::ids::Name); is!(commitment, &quorate_crypto::merkle::Hash); is!(identifiers, &u32); } } }
};
const _: () = { use quorate_protocols::fedv::messages::EpochOpen as This;
    fn shape(value: &This) { match value { This { manifest, epoch, mix, align, roster, rows, order, split, trained } => { is!(manifest, &quorate_crypto::merkle::Hash); is!(epoch, &u32); is!(mix, &u16); is!(align, &bool); is!(roster, &Vec<quorate_protocols::job::RosterEntry>); is!(rows, &u32); is!(order, &quorate_crypto::merkle::Hash); is!(split, &(u32, u32)); is!(trained, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::fedv::messages::EpochSecret as This;
    fn shape(value: &This) { match value { This { contribution, trained, salt } => { is!(contribution, &[u8; 32]); is!(trained, &Vec<u8>); is!(salt, &[u8; 32]); } } }
};
const _: () = { use quorate_protocols::fedv::messages::Evaluate as This;
    fn shape(value: &This) { match value { This { authority, manifest, party, batch, blinded } => { is!(authority, &quorate_protocols::ids::Name); is!(manifest, &quorate_crypto::merkle::Hash); is!(party, &quorate_protocols::ids::Name); is!(batch, &u32); is!(blinded, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::fedv::messages::Gradient as This;
    fn shape(value: &This) { match value { This { label, to, sealed } => { is!(label, &quorate_crypto::sum::Label); is!(to, &quorate_protocols::ids::Name); is!(sealed, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::fedv::messages::LeafRelay as This;
    fn shape(value: &This) { match value { This { label, freeze, sealed } => { is!(label, &quorate_crypto::sum::Label); is!(freeze, &quorate_crypto::merkle::Hash); is!(sealed, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::fedv::messages::LeafRequest as This;
    fn shape(value: &This) { match value { This { freeze, ask, relay } => { is!(freeze, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::BatchFreeze>); is!(ask, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ProductAsk>); is!(relay, &Option<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::LeafRelay>>); } } }
};
const _: () = { use quorate_protocols::fedv::messages::ProductAsk as This;
    fn shape(value: &This) { match value { This { authority, label, sealed } => { is!(authority, &quorate_protocols::ids::Name); is!(label, &quorate_crypto::sum::Label); is!(sealed, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::fedv::messages::ProductKey as This;
    fn shape(value: &This) { match value { This { authority, label, ask, sealed } => { is!(authority, &quorate_protocols::ids::Name); is!(label, &quorate_crypto::sum::Label); is!(ask, &quorate_crypto::merkle::Hash); is!(sealed, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::fedv::messages::Ready as This;
    fn shape(value: &This) { match value { This { manifest, party, rows, order, split, trained } => { is!(manifest, &quorate_crypto::merkle::Hash); is!(party, &quorate_protocols::ids::Name); is!(rows, &u32); is!(order, &quorate_crypto::merkle::Hash); is!(split, &Option<(u32, u32)>); is!(trained, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::fedv::messages::ScoreKey as This;
    fn shape(value: &This) { match value { This { authority, label, freeze, sealed } => { is!(authority, &quorate_protocols::ids::Name); is!(label, &quorate_crypto::sum::Label); is!(freeze, &quorate_crypto::merkle::Hash); is!(sealed, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::fedv::messages::SeedShare as This;
    fn shape(value: &This) { match value { This { epoch, commits, from, to, sealed } => { is!(epoch, &quorate_crypto::merkle::Hash); is!(commits, &quorate_crypto::merkle::Hash); is!(from, &quorate_protocols::ids::Name); is!(to, &quorate_protocols::ids::Name); is!(sealed, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::fedv::messages::VerticalMessage as This;
    fn shape(value: &This) { match value { This::Ready { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Ready>); } This::Commit { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Commit>); } This::SeedShare { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::SeedShare>); } This::Evaluate { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Evaluate>); } This::Evaluated { batch, answer } => { is!(batch, &u32); is!(answer, &Vec<u8>); } This::ScoreAsk { 0: f0 } => { is!(f0, &Box<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::BatchFreeze>>); } This::ScoreKey { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ScoreKey>); } This::ProductAsk { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ProductAsk>); } This::ProductKey { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ProductKey>); } This::Gradient { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Gradient>); } This::Scored { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::BatchScored>); } This::Leaves { 0: f0 } => { is!(f0, &Box<quorate_protocols::fedv::messages::LeafRequest>); } This::Relay { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::LeafRelay>); } } }
};
const _: () = { use quorate_protocols::fedv::messages::VerticalPartyView as This;
    fn shape(value: &This) { match value { This { epoch, certificates, commits, shares, common, batch, freeze, score_keys, product_keys, gradient } => { is!(epoch, &Option<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::EpochOpen>>); is!(certificates, &Vec<quorate_protocols::wire::Signed<quorate_protocols::enrol::Enrolled>>); is!(commits, &Vec<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Commit>>); is!(shares, &Vec<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::SeedShare>>); is!(common, &Option<quorate_protocols::round::messages::BlobRef>); is!(batch, &Option<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::BatchOpen>>); is!(freeze, &Option<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::BatchFreeze>>); is!(score_keys, &Vec<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ScoreKey>>); is!(product_keys, &Vec<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ProductKey>>); is!(gradient, &Option<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Gradient>>); } } }
};
const _: () = { use quorate_protocols::fedv::messages::root_of as This;
    fn root_of<T: quorate_protocols::wire::Body>(a0: &[quorate_protocols::wire::Signed<T>]) { is!(This::<T>(a0), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::fedv::messages::trained_hash as This;
    fn trained_hash(a0: &[u8; 32], a1: &[u8]) { is!(This(a0, a1), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::fedv::party::Mixed as This;
    fn shape(value: &This) { match value { This { open, commits, shares } => { is!(open, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::EpochOpen>); is!(commits, &Vec<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Commit>>); is!(shares, &Vec<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::SeedShare>>); } } }
};
const _: () = { use quorate_protocols::fedv::party::VerticalPartyEvent as This;
    fn shape(value: &This) { match value { This::View { 0: f0 } => { is!(f0, &Box<quorate_protocols::fedv::messages::VerticalPartyView>); } This::Encrypted { label, ciphertext } => { is!(label, &quorate_crypto::sum::Label); is!(ciphertext, &quorate_protocols::round::messages::BlobRef); } This::Received { label } => { is!(label, &quorate_crypto::sum::Label); } This::Applied { label } => { is!(label, &quorate_crypto::sum::Label); } This::Opened { label, asks } => { is!(label, &quorate_crypto::sum::Label); is!(asks, &Vec<quorate_protocols::fedv::messages::ProductAsk>); } This::Combined { label, gradients } => { is!(label, &quorate_crypto::sum::Label); is!(gradients, &Vec<quorate_protocols::fedv::messages::Gradient>); } } }
};
const _: () = { use quorate_protocols::fedv::party::VerticalPartyJob as This;
    fn done(a0: &This) { is!(<This>::done(a0), u64); }
    fn features_label(a0: &This) { is!(<This>::features_label(a0), quorate_crypto::sum::Label); }
    fn handle(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: quorate_protocols::fedv::party::VerticalPartyEvent) { is!(<This>::handle(a0, a1, a2), Result<(This, Vec<quorate_protocols::fedv::party::VerticalPartyOutput>), quorate_protocols::machine::Bug>); }
    fn join(a0: &quorate_protocols::machine::Context<'_>, a1: quorate_protocols::job::RosterEntry, a2: &quorate_protocols::job::AcceptanceMinimums, a3: quorate_protocols::job::JobPackage, a4: quorate_protocols::fedv::align::AlignedRows, a5: Vec<u8>) { is!(<This>::join(a0, a1, a2, a3, a4, a5), Result<(This, Vec<quorate_protocols::fedv::party::VerticalPartyOutput>), quorate_protocols::rejection::Rejection>); }
    fn manifest(a0: &This) { is!(<This>::manifest(a0), &quorate_protocols::job::Manifest); }
    fn ready(a0: &This) { is!(<This>::ready(a0), &quorate_protocols::wire::Verified<quorate_protocols::fedv::messages::Ready>); }
    fn requests(a0: &This) { is!(<This>::requests(a0), Vec<quorate_protocols::fedv::party::VerticalPartyOutput>); }
    fn roster(a0: &This) { is!(<This>::roster(a0), Option<Vec<quorate_protocols::ids::Name>>); }
    fn state_name(a0: &This) { is!(<This>::state_name(a0), &'static str); }
    fn trained(a0: &This) { is!(<This>::trained(a0), Option<&[u8]>); }
};
const _: () = { use quorate_protocols::fedv::party::VerticalPartyOutput as This;
    fn alias(value: &(quorate_protocols::machine::Output<quorate_protocols::round::messages::Message, quorate_protocols::fedv::party::VerticalPartyWork>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::fedv::party::VerticalPartyWork as This;
    fn shape(value: &This) { match value { This::EncryptFeatures { label, nonce, holder } => { is!(label, &quorate_crypto::sum::Label); is!(nonce, &quorate_crypto::sum::Nonce); is!(holder, &quorate_protocols::job::RosterEntry); } This::Encrypt { epoch, fields, nonce } => { is!(epoch, &quorate_protocols::fedv::party::Mixed); is!(fields, &quorate_protocols::fedv::messages::BatchFields); is!(nonce, &quorate_crypto::sum::Nonce); } This::Apply { epoch, fields, nonce, gradient } => { is!(epoch, &quorate_protocols::fedv::party::Mixed); is!(fields, &quorate_protocols::fedv::messages::BatchFields); is!(nonce, &quorate_crypto::sum::Nonce); is!(gradient, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Gradient>); } This::Open { epoch, freeze, fields, keys } => { is!(epoch, &quorate_protocols::fedv::party::Mixed); is!(freeze, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::BatchFreeze>); is!(fields, &quorate_protocols::fedv::messages::BatchFields); is!(keys, &Vec<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ScoreKey>>); } This::Combine { epoch, freeze, fields, score_keys, product_keys } => { is!(epoch, &quorate_protocols::fedv::party::Mixed); is!(freeze, &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::BatchFreeze>); is!(fields, &quorate_protocols::fedv::messages::BatchFields); is!(score_keys, &Vec<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ScoreKey>>); is!(product_keys, &Vec<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ProductKey>>); } } }
};
const _: () = { use quorate_protocols::fedv::party::trees::TreePartyEvent as This;
    fn shape(value: &This) { match value { This::View { 0: f0 } => { is!(f0, &Box<quorate_protocols::fedv::messages::VerticalPartyView>); } This::Opened { 0: f0 } => { is!(f0, &quorate_crypto::sum::Label); } } }
};
const _: () = { use quorate_protocols::fedv::party::trees::TreePartyJob as This;
    fn check_rows(a0: &This, a1: &quorate_crypto::merkle::Hash) { is!(<This>::check_rows(a0, a1), Result<(), quorate_protocols::rejection::Rejection>); }
    fn epoch(a0: &This) { is!(<This>::epoch(a0), Option<&quorate_protocols::fedv::party::Mixed>); }
    fn manifest(a0: &This) { is!(<This>::manifest(a0), &quorate_protocols::job::Manifest); }
    fn new(a0: (quorate_protocols::fedv::party::VerticalPartyJob, Vec<quorate_protocols::fedv::party::VerticalPartyOutput>), a1: quorate_crypto::merkle::Hash) { is!(<This>::new(a0, a1), (This, Vec<quorate_protocols::fedv::party::trees::TreePartyOutput>)); }
    fn predict_step(a0: &This) { is!(<This>::predict_step(a0), Option<quorate_protocols::fedv::trees::worker::TreeStep>); }
    fn trained(a0: &This) { is!(<This>::trained(a0), Option<&[u8]>); }
};
const _: () = { use quorate_protocols::fedv::party::trees::TreePartyOutput as This;
    fn alias(value: &(quorate_protocols::machine::Output<quorate_protocols::round::messages::Message, quorate_protocols::fedv::party::trees::TreePartyWork>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::fedv::party::trees::TreePartyWork as This;
    fn shape(value: &This) { match value { This::Upload { 0: f0, 1: f1 } => { is!(f0, &quorate_protocols::fedv::trees::worker::TreeStep); is!(f1, &quorate_crypto::sum::Nonce); } This::Ask { 0: f0 } => { is!(f0, &quorate_protocols::fedv::trees::worker::TreeStep); } This::Open { 0: f0, 1: f1, 2: f2 } => { is!(f0, &quorate_protocols::fedv::trees::worker::TreeStep); is!(f1, &Box<quorate_protocols::fedv::messages::BatchFreeze>); is!(f2, &Vec<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ScoreKey>>); } } }
};
const _: () = { use quorate_protocols::fedv::shape_of as This;
    fn shape_of(a0: &quorate_protocols::workload::VerticalSpec, a1: &quorate_protocols::fedv::messages::BatchFields, a2: &quorate_protocols::ids::Name, a3: u64) { is!(This(a0, a1, a2, a3), Result<quorate_crypto::fe::product::ProductShape, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::fedv::spec as This;
    fn spec(a0: &quorate_protocols::job::Manifest) { is!(This(a0), Result<&quorate_protocols::workload::VerticalSpec, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::fedv::tree_spec as This;
    fn tree_spec(a0: &quorate_protocols::job::Manifest) { is!(This(a0), Result<&quorate_protocols::workload::VerticalTrees, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::fedv::trees::MAX_TREE_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::fedv::trees::OPENED_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::fedv::trees::grow::DrawnNode as This;
    fn shape(value: &This) { match value { This { split, rows, value, gain } => { is!(split, &Option<quorate_protocols::fedv::trees::grow::DrawnSplit>); is!(rows, &u32); is!(value, &i64); is!(gain, &f64); } } }
};
const _: () = { use quorate_protocols::fedv::trees::grow::DrawnSplit as This;
    fn goes_right(a0: &This, a1: f32) { is!(<This>::goes_right(a0, a1), bool); }
    fn shape(value: &This) { match value { This { column, is_level, cut, left } => { is!(column, &u32); is!(is_level, &bool); is!(cut, &f32); is!(left, &u32); } } }
};
const _: () = { use quorate_protocols::fedv::trees::grow::DrawnTree as This;
    fn find_leaf(a0: &This, a1: &[quorate_protocols::fedv::trees::grow::TreeColumn], a2: usize) { is!(<This>::find_leaf(a0, a1, a2), usize); }
    fn shape(value: &This) { match value { This { nodes } => { is!(nodes, &Vec<quorate_protocols::fedv::trees::grow::DrawnNode>); } } }
};
const _: () = { use quorate_protocols::fedv::trees::grow::LEAF_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::fedv::trees::grow::LEAF_ONE as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::fedv::trees::grow::TreeColumn as This;
    fn shape(value: &This) { match value { This { is_category, values } => { is!(is_category, &bool); is!(values, &zeroize::Zeroizing<Vec<f32>>); } } }
};
const _: () = { use quorate_protocols::fedv::trees::grow::TreeDraft as This;
    fn shape(value: &This) { match value { This { leaves, .. } => { is!(leaves, &zeroize::Zeroizing<Vec<u8>>); } } }
};
const _: () = { use quorate_protocols::fedv::trees::grow::TreeGrower as This;
    fn columns(a0: &This) { is!(<This>::columns(a0), &[quorate_protocols::fedv::trees::grow::TreeColumn]); }
    fn draw(a0: &This, a1: u32, a2: Vec<u32>, a3: &mut rand_chacha::ChaCha20Rng) { is!(<This>::draw(a0, a1, a2, a3), quorate_protocols::fedv::trees::grow::TreeDraft); }
    fn grow(a0: &mut This, a1: quorate_protocols::fedv::trees::grow::TreeDraft, a2: &[f64], a3: f64) { is!(<This>::grow(a0, a1, a2, a3), ()); }
    fn new(a0: quorate_protocols::workload::VerticalTrees, a1: Vec<quorate_protocols::fedv::trees::grow::TreeColumn>, a2: usize, a3: Vec<quorate_protocols::fedv::trees::grow::DrawnTree>) { is!(<This>::new(a0, a1, a2, a3), This); }
    fn scores(a0: &This) { is!(<This>::scores(a0), &[i64]); }
    fn trees(a0: &This) { is!(<This>::trees(a0), &[quorate_protocols::fedv::trees::grow::DrawnTree]); }
};
const _: () = { use quorate_protocols::fedv::trees::grow::estimate_tree_fit as This;
    fn estimate_tree_fit(a0: &quorate_protocols::workload::VerticalTrees, a1: f64, a2: f64) { is!(This(a0, a1, a2), f64); }
};
const _: () = { use quorate_protocols::fedv::trees::leaf_noise as This;
    fn leaf_noise(a0: &quorate_crypto::keys::Identity, a1: &quorate_protocols::workload::VerticalSpec, a2: &quorate_crypto::merkle::Hash, a3: (usize, u32)) { is!(This(a0, a1, a2, a3), Result<zeroize::Zeroizing<Vec<i64>>, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::fedv::trees::leaf_sigma as This;
    fn leaf_sigma(a0: &quorate_protocols::workload::VerticalSpec) { is!(This(a0), f64); }
};
const _: () = { use quorate_protocols::fedv::trees::receiver as This;
    fn receiver<'a>(a0: &'a quorate_protocols::workload::VerticalSpec, a1: &'a [quorate_protocols::job::RosterEntry], a2: &quorate_protocols::fedv::messages::BatchFields) { is!(This(a0, a1, a2), &'a quorate_protocols::ids::Name); }
};
const _: () = { use quorate_protocols::fedv::trees::residual_bits as This;
    fn residual_bits(a0: &quorate_protocols::workload::VerticalSpec, a1: u32) { is!(This(a0, a1), Result<u32, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::fedv::trees::step as This;
    fn step(a0: &quorate_protocols::fedv::messages::BatchFields) { is!(This(a0), u32); }
};
const _: () = { use quorate_protocols::fedv::trees::worker::OpenedStep as This;
    fn shape(value: &This) { match value { This::Tree { 0: f0 } => { is!(f0, &quorate_protocols::fedv::trees::grow::DrawnTree); } This::Discarded {} => {} This::Scores { 0: f0 } => { is!(f0, &zeroize::Zeroizing<Vec<i32>>); } } }
};
const _: () = { use quorate_protocols::fedv::trees::worker::TreeStep as This;
    fn shape(value: &This) { match value { This { epoch, fields } => { is!(epoch, &quorate_protocols::fedv::party::Mixed); is!(fields, &quorate_protocols::fedv::messages::BatchFields); } } }
};
const _: () = { use quorate_protocols::fedv::trees::worker::TreeWorker as This;
    fn ask(a0: &mut This, a1: &quorate_protocols::fedv::work::Participant<'_>, a2: &quorate_protocols::fedv::trees::worker::TreeStep) { is!(<This>::ask(a0, a1, a2), Result<Vec<quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ProductAsk>>, quorate_protocols::rejection::Rejection>); }
    fn encrypt(a0: &mut This, a1: &quorate_protocols::fedv::work::Participant<'_>, a2: &quorate_protocols::fedv::trees::worker::TreeStep, a3: quorate_crypto::sum::Nonce) { is!(<This>::encrypt(a0, a1, a2, a3), Result<Vec<u8>, quorate_protocols::rejection::Rejection>); }
    fn grower(a0: &This) { is!(<This>::grower(a0), &quorate_protocols::fedv::trees::grow::TreeGrower); }
    fn new(a0: quorate_protocols::fedv::trees::grow::TreeGrower, a1: Option<&quorate_protocols::fedv::linear::Targets>, a2: Option<Vec<u8>>) { is!(<This>::new(a0, a1, a2), This); }
    fn open(a0: &mut This, a1: &quorate_protocols::fedv::work::Participant<'_>, a2: &quorate_protocols::fedv::trees::worker::TreeStep, a3: (&quorate_protocols::fedv::messages::BatchFreeze, &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ScoreKey>]), a4: Vec<u8>) { is!(<This>::open(a0, a1, a2, a3, a4), Result<quorate_protocols::fedv::trees::worker::OpenedStep, quorate_protocols::rejection::Rejection>); }
    fn prepare(a0: &mut This, a1: &quorate_protocols::fedv::work::Participant<'_>, a2: &quorate_protocols::fedv::trees::worker::TreeStep) { is!(<This>::prepare(a0, a1, a2), Result<(), quorate_protocols::rejection::Rejection>); }
    fn rows(a0: &mut This, a1: &quorate_protocols::fedv::work::Participant<'_>, a2: &quorate_protocols::fedv::trees::worker::TreeStep) { is!(<This>::rows(a0, a1, a2), Result<(Vec<quorate_protocols::job::RosterEntry>, zeroize::Zeroizing<Vec<u32>>), quorate_protocols::rejection::Rejection>); }
    fn split_rows(a0: &mut This, a1: &quorate_protocols::fedv::work::Participant<'_>, a2: &quorate_protocols::fedv::party::Mixed) { is!(<This>::split_rows(a0, a1, a2), Result<[Vec<u32>; 2], quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::fedv::trees::worker::draw_dither as This;
    fn draw_dither(a0: &quorate_protocols::fedv::work::Participant<'_>, a1: u32, a2: usize) { is!(This(a0, a1, a2), zeroize::Zeroizing<Vec<i32>>); }
};
const _: () = { use quorate_protocols::fedv::trees::worker::round_to as This;
    fn round_to(a0: i64, a1: u32) { is!(This(a0, a1), i64); }
};
const _: () = { use quorate_protocols::fedv::trees::worker::scale_labels as This;
    fn scale_labels(a0: &quorate_protocols::fedv::linear::Targets) { is!(This(a0), zeroize::Zeroizing<Vec<i64>>); }
};
const _: () = { use quorate_protocols::fedv::work::Order as This;
    fn batches(a0: &This) { is!(<This>::batches(a0), &[Vec<u32>]); }
    fn rows(a0: &This, a1: u32) { is!(<This>::rows(a0, a1), Option<&[u32]>); }
};
const _: () = { use quorate_protocols::fedv::work::Own as This;
    fn alias<'a>(value: &(quorate_protocols::fedv::work::Participant<'a>)) { is!(value, &This<'a>); }
};
const _: () = { use quorate_protocols::fedv::work::Participant as This;
    fn apply(a0: &This<'_>, a1: &[quorate_protocols::job::RosterEntry], a2: &quorate_protocols::fedv::work::PartyBatch<'_>, a3: quorate_crypto::sum::Nonce, a4: (&quorate_protocols::fedv::linear::PartyFeatures, &mut quorate_protocols::fedv::linear::PartyWeights), a5: &quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Gradient>) { is!(<This<'_>>::apply(a0, a1, a2, a3, a4, a5), Result<(), quorate_protocols::rejection::Rejection>); }
    fn blinds_seed(a0: &This<'_>, a1: &quorate_crypto::merkle::Hash) { is!(<This<'_>>::blinds_seed(a0, a1), quorate_crypto::secret::Secret<[u8; 32]>); }
    fn commitment(a0: &This<'_>, a1: &quorate_crypto::merkle::Hash, a2: u32) { is!(<This<'_>>::commitment(a0, a1, a2), quorate_protocols::fedv::messages::Commit); }
    fn contribution(a0: &This<'_>, a1: &quorate_crypto::merkle::Hash) { is!(<This<'_>>::contribution(a0, a1), quorate_crypto::psi::GroupKeyPart); }
    fn encrypt(a0: &This<'_>, a1: &[quorate_protocols::job::RosterEntry], a2: &quorate_protocols::fedv::work::PartyBatch<'_>, a3: quorate_crypto::sum::Nonce, a4: (&quorate_protocols::fedv::linear::PartyFeatures, &quorate_protocols::fedv::linear::PartyWeights)) { is!(<This<'_>>::encrypt(a0, a1, a2, a3, a4), Result<Vec<u8>, quorate_protocols::rejection::Rejection>); }
    fn encrypt_features(a0: &This<'_>, a1: (&quorate_protocols::job::RosterEntry, &quorate_protocols::job::RosterEntry), a2: (quorate_crypto::sum::Label, quorate_crypto::sum::Nonce), a3: &quorate_protocols::fedv::linear::PartyFeatures) { is!(<This<'_>>::encrypt_features(a0, a1, a2, a3), Result<Vec<u8>, quorate_protocols::rejection::Rejection>); }
    fn gradients(a0: &This<'_>, a1: &quorate_protocols::fedv::messages::EpochOpen, a2: (&quorate_protocols::fedv::messages::BatchOpen, &quorate_protocols::fedv::messages::BatchFreeze), a3: &[&[u8]], a4: &[i64], a5: &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ProductKey>]) { is!(<This<'_>>::gradients(a0, a1, a2, a3, a4, a5), Result<Vec<quorate_protocols::fedv::messages::Gradient>, quorate_protocols::rejection::Rejection>); }
    fn group_key(a0: &This<'_>, a1: (&quorate_crypto::merkle::Hash, &quorate_protocols::fedv::messages::EpochOpen), a2: &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Commit>], a3: &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::SeedShare>]) { is!(<This<'_>>::group_key(a0, a1, a2, a3), Result<quorate_crypto::psi::GroupKey, quorate_protocols::rejection::Rejection>); }
    fn noise_seed(a0: &This<'_>, a1: (u32, u32)) { is!(<This<'_>>::noise_seed(a0, a1), quorate_crypto::secret::Secret<[u8; 32]>); }
    fn open(a0: &This<'_>, a1: &quorate_protocols::fedv::work::PartyBatch<'_>, a2: (&quorate_protocols::fedv::linear::PartyFeatures, &quorate_protocols::fedv::linear::PartyWeights), a3: &[&[u8]], a4: &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::ScoreKey>]) { is!(<This<'_>>::open(a0, a1, a2, a3, a4), Result<zeroize::Zeroizing<Vec<i64>>, quorate_protocols::rejection::Rejection>); }
    fn order(a0: &This<'_>, a1: (&quorate_crypto::merkle::Hash, &quorate_protocols::fedv::messages::EpochOpen), a2: &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Commit>], a3: &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::SeedShare>], a4: Option<&[u8]>) { is!(<This<'_>>::order(a0, a1, a2, a3, a4), Result<quorate_protocols::fedv::work::Order, quorate_protocols::rejection::Rejection>); }
    fn order_seed(a0: &This<'_>, a1: (&quorate_crypto::merkle::Hash, &quorate_protocols::fedv::messages::EpochOpen), a2: &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Commit>], a3: &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::SeedShare>]) { is!(<This<'_>>::order_seed(a0, a1, a2, a3), Result<quorate_crypto::secret::Secret<[u8; 32]>, quorate_protocols::rejection::Rejection>); }
    fn product_asks(a0: &This<'_>, a1: &[quorate_protocols::job::RosterEntry], a2: &quorate_protocols::fedv::work::PartyBatch<'_>, a3: &[i64]) { is!(<This<'_>>::product_asks(a0, a1, a2, a3), Result<Vec<quorate_protocols::fedv::messages::ProductAsk>, quorate_protocols::rejection::Rejection>); }
    fn residuals(a0: &This<'_>, a1: &quorate_protocols::fedv::work::PartyBatch<'_>, a2: &quorate_protocols::fedv::linear::Targets, a3: &[i64]) { is!(<This<'_>>::residuals(a0, a1, a2, a3), Result<zeroize::Zeroizing<Vec<i64>>, quorate_protocols::rejection::Rejection>); }
    fn seed_shares(a0: &This<'_>, a1: (&quorate_crypto::merkle::Hash, &quorate_protocols::fedv::messages::EpochOpen), a2: &[quorate_protocols::wire::Signed<quorate_protocols::fedv::messages::Commit>], a3: &[u8]) { is!(<This<'_>>::seed_shares(a0, a1, a2, a3), Result<Vec<quorate_protocols::fedv::messages::SeedShare>, quorate_protocols::rejection::Rejection>); }
    fn shape<'a>(value: &This<'a>) { match value { This { me, identity, manifest } => { is!(me, &&'a quorate_protocols::ids::Name); is!(identity, &&'a quorate_crypto::keys::Identity); is!(manifest, &&'a quorate_protocols::job::Manifest); } } }
    fn step_holder(a0: &This<'_>, a1: &quorate_protocols::fedv::work::PartyBatch<'_>, a2: (&quorate_protocols::fedv::linear::PartyFeatures, &mut quorate_protocols::fedv::linear::PartyWeights), a3: &[i64]) { is!(<This<'_>>::step_holder(a0, a1, a2, a3), Result<(), quorate_protocols::rejection::Rejection>); }
    fn trained_salt(a0: &This<'_>) { is!(<This<'_>>::trained_salt(a0), quorate_crypto::secret::Secret<[u8; 32]>); }
    fn tree_seed(a0: &This<'_>, a1: u32) { is!(<This<'_>>::tree_seed(a0, a1), quorate_crypto::secret::Secret<[u8; 32]>); }
    fn uncover(a0: &This<'_>, a1: &[quorate_protocols::job::RosterEntry], a2: &quorate_protocols::round::messages::SubmitHeader, a3: (u64, &mut [u8])) { is!(<This<'_>>::uncover(a0, a1, a2, a3), Result<(), quorate_protocols::rejection::Rejection>); }
    fn weights_seed(a0: &This<'_>) { is!(<This<'_>>::weights_seed(a0), quorate_crypto::secret::Secret<[u8; 32]>); }
};
const _: () = { use quorate_protocols::fedv::work::PartyBatch as This;
    fn shape<'a>(value: &This<'a>) { match value { This { fields, label, rows } => { is!(fields, &&'a quorate_protocols::fedv::messages::BatchFields); is!(label, &quorate_crypto::sum::Label); is!(rows, &&'a [u32]); } } }
};
const _: () = { use quorate_protocols::fedv::work::row_bits as This;
    fn row_bits(a0: impl ExactSizeIterator<Item = bool>) { is!(This(a0), Vec<u8>); }
};
const _: () = { use quorate_protocols::fedv::work::stored_rows as This;
    fn stored_rows(a0: &quorate_crypto::fe::product::ProductShape, a1: &[u8], a2: &[u32]) { is!(This(a0, a1, a2), Result<Vec<u8>, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::fedv::work::with_stored as This;
    fn with_stored(a0: &quorate_crypto::fe::product::ProductShape, a1: &[u8], a2: &[u8]) { is!(This(a0, a1, a2), Result<Vec<u8>, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::hybrid_alpha::CARD as This;
    fn constant() { is!(&This, &quorate_protocols::security_properties::SecurityProperties); }
};
const _: () = { use quorate_protocols::hybrid_alpha::PROTOCOL_ID as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_protocols::ids::MAX_NAME_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::ids::Name as This;
    fn as_str(a0: &This) { is!(<This>::as_str(a0), &str); }
    fn new(a0: &str) { is!(<This>::new(a0), Result<This, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::job::AcceptanceMinimums as This;
    fn check(a0: &This, a1: &quorate_protocols::job::Manifest) { is!(<This>::check(a0, a1), Result<(), quorate_protocols::rejection::Rejection>); }
    fn check_running(a0: &This, a1: &quorate_protocols::job::Manifest) { is!(<This>::check_running(a0, a1), Result<(), quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This { k_min, colluders, authorities, accepted, require_noise, data_sets } => { is!(k_min, &u32); is!(colluders, &u32); is!(authorities, &u32); is!(accepted, &Vec<quorate_crypto::keys::VerifyKey>); is!(require_noise, &bool); is!(data_sets, &Vec<quorate_protocols::ids::Name>); } } }
};
const _: () = { use quorate_protocols::job::AcceptancePolicy as This;
    fn check(a0: &This, a1: &quorate_protocols::job::Manifest) { is!(<This>::check(a0, a1), Result<(), quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This { minima, any_epsilon } => { is!(minima, &quorate_protocols::job::AcceptanceMinimums); is!(any_epsilon, &bool); } } }
    fn with_limit(a0: quorate_protocols::job::AcceptanceMinimums, a1: Option<f64>) { is!(<This>::with_limit(a0, a1), This); }
};
const _: () = { use quorate_protocols::job::Approval as This;
    fn shape(value: &This) { match value { This { authority, manifest, evaluation } => { is!(authority, &quorate_protocols::ids::Name); is!(manifest, &quorate_crypto::merkle::Hash); is!(evaluation, &Option<quorate_crypto::oprf::OprfPublicKey>); } } }
};
const _: () = { use quorate_protocols::job::AuthorityKey as This;
    fn of(a0: &quorate_protocols::ids::Name, a1: u32, a2: &quorate_crypto::keys::Identity) { is!(<This>::of(a0, a1, a2), This); }
    fn shape(value: &This) { match value { This { name, epoch, verify, exchange } => { is!(name, &quorate_protocols::ids::Name); is!(epoch, &u32); is!(verify, &quorate_crypto::keys::VerifyKey); is!(exchange, &quorate_crypto::keys::ExchangeKey); } } }
};
const _: () = { use quorate_protocols::job::Deadlines as This;
    fn shape(value: &This) { match value { This { collect_ms, grace_ms, key_ms, max_attempts } => { is!(collect_ms, &u64); is!(grace_ms, &u64); is!(key_ms, &u64); is!(max_attempts, &u16); } } }
};
const _: () = { use quorate_protocols::job::JobPackage as This;
    fn shape(value: &This) { match value { This { manifest, approvals } => { is!(manifest, &quorate_protocols::job::Manifest); is!(approvals, &Vec<quorate_protocols::wire::Signed<quorate_protocols::job::Approval>>); } } }
    fn verify(a0: &This) { is!(<This>::verify(a0), Result<Vec<quorate_protocols::wire::Verified<quorate_protocols::job::Approval>>, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::job::MANIFEST_VERSION as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_protocols::job::MAX_AUTHORITIES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::job::MAX_PARTIES as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::job::Manifest as This;
    fn account(a0: &This) { is!(<This>::account(a0), Option<quorate_protocols::ids::Name>); }
    fn authority(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::authority(a0, a1), Option<&quorate_protocols::job::AuthorityKey>); }
    fn bound_centre(a0: &This, a1: u32, a2: &quorate_protocols::model::ModelState) { is!(<This>::bound_centre(a0, a1, a2), Vec<i64>); }
    fn bound_shape(a0: &This, a1: u32) { is!(<This>::bound_shape(a0, a1), Result<Option<quorate_crypto::bound::BoundShape>, quorate_protocols::rejection::Rejection>); }
    fn charge(a0: &This, a1: u32) { is!(<This>::charge(a0, a1), Option<quorate_protocols::policy::Charge>); }
    fn check(a0: &This) { is!(<This>::check(a0), Result<(), quorate_protocols::rejection::Rejection>); }
    fn check_new(a0: &This) { is!(<This>::check_new(a0), Result<(), quorate_protocols::rejection::Rejection>); }
    fn count_trimmed_bytes(a0: &This, a1: u32, a2: u64) { is!(<This>::count_trimmed_bytes(a0, a1, a2), u64); }
    fn count_unused_bytes(a0: &This, a1: u32, a2: &quorate_protocols::model::ModelState) { is!(<This>::count_unused_bytes(a0, a1, a2), u64); }
    fn counts_exactly(a0: &This) { is!(<This>::counts_exactly(a0), bool); }
    fn epsilon(a0: &This) { is!(<This>::epsilon(a0), Option<(f64, f64)>); }
    fn floor(a0: &This) { is!(<This>::floor(a0), u32); }
    fn floor_code(a0: &This) { is!(<This>::floor_code(a0), quorate_protocols::rejection::Code); }
    fn has_blinds(a0: &This) { is!(<This>::has_blinds(a0), bool); }
    fn has_one_key(a0: &This) { is!(<This>::has_one_key(a0), bool); }
    fn has_one_set(a0: &This) { is!(<This>::has_one_set(a0), bool); }
    fn hash(a0: &This) { is!(<This>::hash(a0), quorate_crypto::merkle::Hash); }
    fn hides_records(a0: &This) { is!(<This>::hides_records(a0), bool); }
    fn is_masked(a0: &This) { is!(<This>::is_masked(a0), bool); }
    fn is_payments(a0: &This) { is!(<This>::is_payments(a0), bool); }
    fn is_sealed(a0: &This) { is!(<This>::is_sealed(a0), bool); }
    fn is_threshold(a0: &This) { is!(<This>::is_threshold(a0), bool); }
    fn is_vertical(a0: &This) { is!(<This>::is_vertical(a0), bool); }
    fn key_bytes(a0: &This, a1: u32, a2: u64) { is!(<This>::key_bytes(a0, a1, a2), Result<u64, quorate_protocols::rejection::Rejection>); }
    fn key_holders(a0: &This) { is!(<This>::key_holders(a0), u32); }
    fn key_making(a0: &This) { is!(<This>::key_making(a0), Result<&'static dyn quorate_crypto::threshold::KeyMaking, quorate_protocols::rejection::Rejection>); }
    fn makes_keys(a0: &This) { is!(<This>::makes_keys(a0), bool); }
    fn needs_companions(a0: &This) { is!(<This>::needs_companions(a0), bool); }
    fn noise_divisor(a0: &This) { is!(<This>::noise_divisor(a0), u32); }
    fn payload(a0: &This, a1: u32) { is!(<This>::payload(a0, a1), Result<quorate_protocols::payload::PayloadSpec, quorate_protocols::rejection::Rejection>); }
    fn plain(a0: quorate_protocols::ids::Name, a1: quorate_crypto::keys::VerifyKey, a2: Vec<quorate_protocols::job::AuthorityKey>, a3: u16, a4: quorate_protocols::workload::Workload) { is!(<This>::plain(a0, a1, a2, a3, a4), This); }
    fn proves_bound(a0: &This) { is!(<This>::proves_bound(a0), bool); }
    fn second_set_code(a0: &This) { is!(<This>::second_set_code(a0), quorate_protocols::rejection::Code); }
    fn shape(value: &This) { match value { This { version, tenant, title, salt, aggregator, authorities, protocol, scheme, suite, ring, code, max_parties, quorum, k_min, colluders, threshold, privacy, verified_sum, deadlines, workload } => { is!(version, &u16); is!(tenant, &quorate_protocols::ids::Name); is!(title, &String); is!(salt, &[u8; 16]); is!(aggregator, &quorate_crypto::keys::VerifyKey); is!(authorities, &Vec<quorate_protocols::job::AuthorityKey>); is!(protocol, &u16); is!(scheme, &u16); is!(suite, &quorate_crypto::sum::PadSuite); is!(ring, &quorate_crypto::sum::Ring); is!(code, &quorate_crypto::fixed::FixedPoint); is!(max_parties, &u32); is!(quorum, &u32); is!(k_min, &u32); is!(colluders, &u32); is!(threshold, &Option<quorate_protocols::job::ThresholdSpec>); is!(privacy, &quorate_protocols::job::Privacy); is!(verified_sum, &bool); is!(deadlines, &quorate_protocols::job::Deadlines); is!(workload, &quorate_protocols::workload::Workload); } } }
    fn shape_(a0: &This, a1: u32) { is!(<This>::shape(a0, a1), Result<quorate_crypto::sum::SumShape, quorate_protocols::rejection::Rejection>); }
    fn shows_changes(a0: &This) { is!(<This>::shows_changes(a0), bool); }
    fn shows_lone_party(a0: &This) { is!(<This>::shows_lone_party(a0), bool); }
    fn step_bytes(a0: &This, a1: u32, a2: usize) { is!(<This>::step_bytes(a0, a1, a2), Result<u64, quorate_protocols::rejection::Rejection>); }
    fn submission_bytes(a0: &This, a1: u32, a2: bool) { is!(<This>::submission_bytes(a0, a1, a2), Result<u64, quorate_protocols::rejection::Rejection>); }
    fn sum_scheme(a0: &This) { is!(<This>::sum_scheme(a0), Result<&'static dyn quorate_crypto::sum::SumScheme, quorate_protocols::rejection::Rejection>); }
    fn threshold_scheme(a0: &This) { is!(<This>::threshold_scheme(a0), Result<&'static dyn quorate_crypto::threshold::ThresholdScheme, quorate_protocols::rejection::Rejection>); }
    fn trim(a0: &This, a1: u32, a2: &quorate_protocols::model::ModelState, a3: &mut Vec<u8>) { is!(<This>::trim(a0, a1, a2, a3), ()); }
    fn trimmed_shape(a0: &This, a1: u32, a2: u64) { is!(<This>::trimmed_shape(a0, a1, a2), Result<quorate_crypto::sum::SumShape, quorate_protocols::rejection::Rejection>); }
    fn trims_vectors(a0: &This) { is!(<This>::trims_vectors(a0), bool); }
    fn value_bits(a0: &This, a1: u32) { is!(<This>::value_bits(a0, a1), Result<u32, quorate_protocols::rejection::Rejection>); }
    fn warn_of_undeclared_scaling(a0: &This) { is!(<This>::warn_of_undeclared_scaling(a0), Option<&'static str>); }
    fn warn_of_unproved_bound(a0: &This) { is!(<This>::warn_of_unproved_bound(a0), Option<&'static str>); }
};
const _: () = { use quorate_protocols::job::Outcome as This;
    fn shape(value: &This) { match value { This::Done {} => {} This::Cancelled {} => {} This::Failed { 0: f0 } => { is!(f0, &quorate_protocols::rejection::Rejection); } } }
};
const _: () = { use quorate_protocols::job::Privacy as This;
    fn noise(a0: &This) { is!(<This>::noise(a0), Option<&quorate_protocols::policy::NoiseSpec>); }
    fn shape(value: &This) { match value { This::None {} => {} This::Noise { 0: f0 } => { is!(f0, &quorate_protocols::policy::NoiseSpec); } } }
};
const _: () = { use quorate_protocols::job::RosterEntry as This;
    fn of(a0: &quorate_protocols::ids::Name, a1: u32, a2: &quorate_crypto::keys::Identity) { is!(<This>::of(a0, a1, a2), This); }
    fn shape(value: &This) { match value { This { party, epoch, verify, exchange } => { is!(party, &quorate_protocols::ids::Name); is!(epoch, &u32); is!(verify, &quorate_crypto::keys::VerifyKey); is!(exchange, &quorate_crypto::keys::ExchangeKey); } } }
};
const _: () = { use quorate_protocols::job::ThresholdSpec as This;
    fn shape(value: &This) { match value { This { holders, threshold } => { is!(holders, &u32); is!(threshold, &u32); } } }
};
const _: () = { use quorate_protocols::job::evaluation_key as This;
    fn evaluation_key(a0: &quorate_crypto::keys::Identity, a1: &quorate_crypto::merkle::Hash) { is!(This(a0, a1), Result<quorate_crypto::oprf::EvaluationKey, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::job::roster_root as This;
    fn roster_root(a0: &[quorate_protocols::job::RosterEntry]) { is!(This(a0), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::json::Hex32 as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &[u8; 32]); } } }
};
const _: () = { use quorate_protocols::json::MAX_JSON_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::json::from_json as This;
    fn from_json<T: serde::de::DeserializeOwned>(a0: &[u8]) { is!(This::<T>(a0), Result<T, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::machine::AuditEvent as This;
    fn code(a0: &This) { is!(<This>::code(a0), Option<quorate_protocols::rejection::Code>); }
    fn job(a0: &str, a1: impl Into<String>) { is!(<This>::job(a0, a1), This); }
    fn left(a0: &quorate_protocols::ids::Name, a1: quorate_protocols::rejection::Code) { is!(<This>::left(a0, a1), This); }
    fn of(a0: &str, a1: u32, a2: u16, a3: impl Into<String>) { is!(<This>::of(a0, a1, a2, a3), This); }
    fn party(a0: &This) { is!(<This>::party(a0), Option<quorate_protocols::ids::Name>); }
    fn shape(value: &This) { match value { This { what, round, attempt, note } => { is!(what, &String); is!(round, &Option<u32>); is!(attempt, &Option<u16>); is!(note, &String); } } }
};
const _: () = { use quorate_protocols::machine::Bug as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &String); } } }
};
const _: () = { use quorate_protocols::machine::Context as This;
    fn shape<'a>(value: &This<'a>) { match value { This { now_ms, identity, rng } => { is!(now_ms, &u64); is!(identity, &&'a quorate_crypto::keys::Identity); is!(rng, &&'a mut dyn rand_core::CryptoRng); } } }
};
const _: () = { use quorate_protocols::machine::Output as This;
    fn shape<M, W>(value: &This<M, W>) { match value { This::Send { to, message } => { is!(to, &quorate_protocols::machine::Peer); is!(message, &M); } This::Charge { 0: f0 } => { is!(f0, &quorate_protocols::policy::Charge); } This::Refund { 0: f0 } => { is!(f0, &quorate_protocols::policy::Charge); } This::Work { 0: f0 } => { is!(f0, &W); } This::Log { 0: f0 } => { is!(f0, &quorate_protocols::machine::AuditEvent); } This::Reject { 0: f0 } => { is!(f0, &quorate_protocols::rejection::Rejection); } } }
};
const _: () = { use quorate_protocols::machine::Peer as This;
    fn shape(value: &This) { match value { This::Aggregator {} => {} This::Authority { 0: f0 } => { is!(f0, &quorate_protocols::ids::Name); } This::Party { 0: f0 } => { is!(f0, &quorate_protocols::ids::Name); } } }
};
const _: () = { use quorate_protocols::masking::CARD as This;
    fn constant() { is!(&This, &quorate_protocols::security_properties::SecurityProperties); }
};
const _: () = { use quorate_protocols::masking::PROTOCOL_ID as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_protocols::masking::openers as This;
    fn openers(a0: u32, a1: u32) { is!(This(a0, a1), quorate_protocols::job::ThresholdSpec); }
};
const _: () = { use quorate_protocols::model::BestTrees as This;
    fn shape(value: &This) { match value { This { trees, loss, rows } => { is!(trees, &u32); is!(loss, &i64); is!(rows, &i64); } } }
};
const _: () = { use quorate_protocols::model::Boost as This;
    fn chosen(a0: &This, a1: &quorate_protocols::workload::BoostSpec) { is!(<This>::chosen(a0, a1), &[quorate_protocols::model::BoostTree]); }
    fn going_on(a0: &This, a1: &quorate_protocols::workload::BoostSpec, a2: &[quorate_protocols::model::BoostTree]) { is!(<This>::going_on(a0, a1, a2), This); }
    fn grown(a0: &This, a1: &quorate_protocols::workload::BoostSpec) { is!(<This>::grown(a0, a1), (&[quorate_protocols::model::BoostTree], &[quorate_protocols::model::BoostTree])); }
    fn open_nodes(a0: &This, a1: &quorate_protocols::workload::BoostSpec) { let _: &dyn Iterator<Item = (usize, u32)> = &<This>::open_nodes(a0, a1); }
    fn shape(value: &This) { match value { This { round, cuts, base, trees, open, parents, best } => { is!(round, &u32); is!(cuts, &Vec<Vec<u32>>); is!(base, &i64); is!(trees, &Vec<quorate_protocols::model::BoostTree>); is!(open, &Vec<(u32, u32)>); is!(parents, &Vec<i64>); is!(best, &Option<quorate_protocols::model::BestTrees>); } } }
};
const _: () = { use quorate_protocols::model::BoostNode as This;
    fn shape(value: &This) { match value { This { leaf, hessian, split } => { is!(leaf, &i64); is!(hessian, &i64); is!(split, &Option<quorate_protocols::model::BoostSplit>); } } }
};
const _: () = { use quorate_protocols::model::BoostSplit as This;
    fn child(a0: &This, a1: u32, a2: Option<u32>) { is!(<This>::child(a0, a1, a2), u32); }
    fn shape(value: &This) { match value { This { column, value, missing_left, first } => { is!(column, &u32); is!(value, &u32); is!(missing_left, &bool); is!(first, &u32); } } }
};
const _: () = { use quorate_protocols::model::BoostTree as This;
    fn leaf(a0: &This, a1: &[u16], a2: &[Option<u32>]) { is!(<This>::leaf(a0, a1, a2), u32); }
    fn leaf_from(a0: &This, a1: u32, a2: &[u16], a3: &[Option<u32>]) { is!(<This>::leaf_from(a0, a1, a2, a3), u32); }
    fn shape(value: &This) { match value { This { nodes } => { is!(nodes, &Vec<quorate_protocols::model::BoostNode>); } } }
};
const _: () = { use quorate_protocols::model::Forest as This;
    fn new(a0: &quorate_protocols::workload::BoostSpec, a1: quorate_protocols::model::Boost) { is!(<This>::new(a0, a1), This); }
    fn shape(value: &This) { match value { This { boost, sealed, chain } => { is!(boost, &quorate_protocols::model::Boost); is!(sealed, &u32); is!(chain, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::model::ModelError as This;
    fn shape(value: &This) { match value { This::Round { 0: f0 } => { is!(f0, &u32); } This::Length { expected, got } => { is!(expected, &u64); is!(got, &u64); } This::EverySum {} => {} This::NotASum {} => {} This::Codec { 0: f0 } => { is!(f0, &quorate_crypto::fixed::CodecError); } _other => {} } }
};
const _: () = { use quorate_protocols::model::ModelState as This;
    fn advance(a0: &This, a1: &quorate_protocols::workload::Workload, a2: u32, a3: &quorate_protocols::payload::OpenedSum) { is!(<This>::advance(a0, a1, a2, a3), Result<This, quorate_protocols::model::ModelError>); }
    fn after_mean(a0: quorate_crypto::merkle::Hash) { is!(<This>::after_mean(a0), This); }
    fn boost(a0: &This) { is!(<This>::boost(a0), Option<&quorate_protocols::model::Boost>); }
    fn continues(a0: &This, a1: &This) { is!(<This>::continues(a0, a1), bool); }
    fn count_complete_trees(a0: &This, a1: &quorate_protocols::workload::Workload) { is!(<This>::count_complete_trees(a0, a1), Option<usize>); }
    fn count_scoring_trees(a0: &This, a1: &quorate_protocols::workload::Workload) { is!(<This>::count_scoring_trees(a0, a1), Option<usize>); }
    fn hash(a0: &This) { is!(<This>::hash(a0), quorate_crypto::merkle::Hash); }
    fn hash_in(a0: &This, a1: &quorate_protocols::workload::Workload) { is!(<This>::hash_in(a0, a1), quorate_crypto::merkle::Hash); }
    fn initial(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_crypto::merkle::Hash) { is!(<This>::initial(a0, a1, a2), This); }
    fn is_due(a0: &This, a1: &This) { is!(<This>::is_due(a0, a1), bool); }
    fn is_passing(a0: &This) { is!(<This>::is_passing(a0), bool); }
    fn is_well_formed(a0: &This, a1: &quorate_protocols::workload::Workload) { is!(<This>::is_well_formed(a0, a1), bool); }
    fn lacks_sealed(a0: &This) { is!(<This>::lacks_sealed(a0), Option<usize>); }
    fn of_job(a0: &quorate_protocols::job::Manifest) { is!(<This>::of_job(a0), This); }
    fn of_trees(a0: &quorate_protocols::workload::BoostSpec, a1: quorate_protocols::model::Boost) { is!(<This>::of_trees(a0, a1), This); }
    fn rotation_seed(a0: &This, a1: u32) { is!(<This>::rotation_seed(a0, a1), Option<[u8; 32]>); }
    fn sealed_trees(a0: &This) { is!(<This>::sealed_trees(a0), &[quorate_protocols::model::BoostTree]); }
    fn shape(value: &This) { match value { This { moments, params, progress } => { is!(moments, &Option<quorate_protocols::model::MomentTable>); is!(params, &Vec<i64>); is!(progress, &quorate_protocols::model::Progress); } } }
    fn unnamed(a0: This) { is!(<This>::unnamed(a0), This); }
    fn with_sealed(a0: This, a1: Vec<quorate_protocols::model::BoostTree>) { is!(<This>::with_sealed(a0, a1), This); }
    fn without_sealed(a0: &This) { is!(<This>::without_sealed(a0), This); }
};
const _: () = { use quorate_protocols::model::Moment as This;
    fn shape(value: &This) { match value { This { mean, std } => { is!(mean, &i64); is!(std, &i64); } } }
};
const _: () = { use quorate_protocols::model::MomentTable as This;
    fn draft_scaling(a0: &This, a1: &quorate_protocols::workload::Schema) { is!(<This>::draft_scaling(a0, a1), std::collections::BTreeMap<String, quorate_protocols::workload::ColumnScaling>); }
    fn from_sum(a0: &quorate_protocols::payload::OpenedSum) { is!(<This>::from_sum(a0), Result<This, quorate_protocols::model::ModelError>); }
    fn shape(value: &This) { match value { This { rows, columns } => { is!(rows, &u64); is!(columns, &Vec<quorate_protocols::model::Moment>); } } }
};
const _: () = { use quorate_protocols::model::Newton as This;
    fn shape(value: &This) { match value { This { before, loss } => { is!(before, &Vec<i64>); is!(loss, &u64); } } }
};
const _: () = { use quorate_protocols::model::Progress as This;
    fn shape(value: &This) { match value { This::None {} => {} This::Steps { 0: f0 } => { is!(f0, &quorate_protocols::model::Steps); } This::Tree { 0: f0 } => { is!(f0, &quorate_protocols::model::Tree); } This::Mean { 0: f0 } => { is!(f0, &quorate_crypto::merkle::Hash); } This::Boost { 0: f0 } => { is!(f0, &quorate_protocols::model::Boost); } This::Newton { 0: f0 } => { is!(f0, &quorate_protocols::model::Newton); } This::Forest { 0: f0 } => { is!(f0, &quorate_protocols::model::Forest); } This::Groups { 0: f0 } => { is!(f0, &Vec<i64>); } This::FairSteps { 0: f0, 1: f1 } => { is!(f0, &Vec<i64>); is!(f1, &quorate_protocols::model::Steps); } This::Robust { 0: f0 } => { is!(f0, &quorate_protocols::workload::Gathered); } } }
};
const _: () = { use quorate_protocols::model::SCORE_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::model::Steps as This;
    fn shape(value: &This) { match value { This { job, frac_bits, limit, velocity } => { is!(job, &quorate_crypto::merkle::Hash); is!(frac_bits, &u8); is!(limit, &i64); is!(velocity, &Vec<i64>); } } }
};
const _: () = { use quorate_protocols::model::TABLE_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::model::Tree as This;
    fn class(a0: &This, a1: &[u32]) { is!(<This>::class(a0, a1), u32); }
    fn leaf(a0: &This, a1: &[u32]) { is!(<This>::leaf(a0, a1), usize); }
    fn shape(value: &This) { match value { This { level, nodes, frontier } => { is!(level, &u32); is!(nodes, &Vec<quorate_protocols::model::TreeNode>); is!(frontier, &Vec<u32>); } } }
};
const _: () = { use quorate_protocols::model::TreeNode as This;
    fn shape(value: &This) { match value { This { counts, class, used, split } => { is!(counts, &Vec<i64>); is!(class, &u32); is!(used, &Vec<u32>); is!(split, &Option<(u32, u32)>); } } }
};
const _: () = { use quorate_protocols::model::factor as This;
    fn factor(a0: &mut [f64], a1: usize) { is!(This(a0, a1), ()); }
};
const _: () = { use quorate_protocols::model::mean_loss as This;
    fn mean_loss(a0: &quorate_protocols::payload::OpenedSum, a1: &quorate_crypto::fixed::FixedPoint) { is!(This(a0, a1), Option<f64>); }
};
const _: () = { use quorate_protocols::model::model_after as This;
    fn model_after(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_crypto::merkle::Hash, a3: u32, a4: &quorate_protocols::payload::OpenedSum, a5: &quorate_protocols::payload::OpenedSum) { is!(This(a0, a1, a2, a3, a4, a5), Result<quorate_protocols::model::ModelState, quorate_protocols::model::ModelError>); }
};
const _: () = { use quorate_protocols::model::model_after_all as This;
    fn model_after_all<'a>(a0: &quorate_protocols::workload::Workload, a1: &quorate_crypto::fixed::FixedPoint, a2: &quorate_crypto::merkle::Hash, a3: impl IntoIterator<Item = &'a quorate_protocols::payload::OpenedSum>) { is!(This(a0, a1, a2, a3), Result<quorate_protocols::model::ModelState, quorate_protocols::model::ModelError>); }
};
const _: () = { use quorate_protocols::model::reaches as This;
    fn reaches(a0: &quorate_protocols::workload::TrainSpec, a1: &quorate_protocols::model::MomentTable) { is!(This(a0, a1), Vec<f64>); }
};
const _: () = { use quorate_protocols::model::rotation_seed as This;
    fn rotation_seed(a0: &quorate_crypto::merkle::Hash, a1: u32, a2: &quorate_crypto::merkle::Hash) { is!(This(a0, a1, a2), [u8; 32]); }
};
const _: () = { use quorate_protocols::model::solve as This;
    fn solve(a0: &[f64], a1: usize, a2: &mut [f64]) { is!(This(a0, a1, a2), ()); }
};
const _: () = { use quorate_protocols::model::tree_columns as This;
    fn tree_columns(a0: &quorate_protocols::workload::BoostSpec, a1: u32) { is!(This(a0, a1), Vec<bool>); }
};
const _: () = { use quorate_protocols::payload::CHECK_SLOTS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::payload::Contribution as This;
    fn shape(value: &This) { match value { This { rows, body } => { is!(rows, &u64); is!(body, &Vec<i64>); } } }
};
const _: () = { use quorate_protocols::payload::LOSS_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::payload::MOMENT_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::payload::OpenedSum as This;
    fn shape(value: &This) { match value { This { rows, body } => { is!(rows, &u64); is!(body, &Vec<i64>); } } }
};
const _: () = { use quorate_protocols::payload::PayloadError as This;
    fn shape(value: &This) { match value { This::Length { expected, got } => { is!(expected, &u64); is!(got, &u64); } This::OutOfBound { 0: f0 } => { is!(f0, &u64); } This::Rows { rows, max } => { is!(rows, &i64); is!(max, &u64); } This::CheckSlot { 0: f0 } => { is!(f0, &u64); } This::Codec { 0: f0 } => { is!(f0, &quorate_crypto::fixed::CodecError); } _other => {} } }
};
const _: () = { use quorate_protocols::payload::PayloadKind as This;
    fn shape(value: &This) { match value { This::Weights { params } => { is!(params, &u64); } This::Moments { columns } => { is!(columns, &u64); } This::Counts { cells } => { is!(cells, &u64); } This::Histogram { columns, bins, stats } => { is!(columns, &u64); is!(bins, &u64); is!(stats, &u64); } This::Vector { len, max_abs } => { is!(len, &u64); is!(max_abs, &u64); } This::Rotated { values, unit } => { is!(values, &u64); is!(unit, &u64); } This::HeldOut { weights, cells } => { is!(weights, &u64); is!(cells, &u64); } This::Means { len } => { is!(len, &u64); } This::Statistics { sums, cells } => { is!(sums, &u64); is!(cells, &u64); } This::Slopes { sums, held_out } => { is!(sums, &u64); is!(held_out, &u64); } This::Pairs { sums, held_out, bits } => { is!(sums, &u64); is!(held_out, &u64); is!(bits, &u8); } This::Sealed { sums, open } => { is!(sums, &u64); is!(open, &u64); } This::ShortProducts { sums, cells } => { is!(sums, &u64); is!(cells, &u64); } _other => {} } }
};
const _: () = { use quorate_protocols::payload::PayloadSpec as This;
    fn body_len(a0: &This) { is!(<This>::body_len(a0), u64); }
    fn bound(a0: &This, a1: &quorate_crypto::fixed::FixedPoint, a2: u64) { is!(<This>::bound(a0, a1, a2), Result<u128, quorate_crypto::fixed::CodecError>); }
    fn check_ring(a0: &This, a1: quorate_crypto::sum::Ring, a2: u64, a3: &quorate_crypto::fixed::FixedPoint, a4: u64) { is!(<This>::check_ring(a0, a1, a2, a3, a4), Result<(), quorate_crypto::fixed::CodecError>); }
    fn dim(a0: &This) { is!(<This>::dim(a0), u64); }
    fn exact(a0: quorate_protocols::payload::PayloadKind) { is!(<This>::exact(a0), This); }
    fn head_words(a0: &This) { is!(<This>::head_words(a0), u64); }
    fn shape(value: &This) { match value { This { kind, noise, proven } => { is!(kind, &quorate_protocols::payload::PayloadKind); is!(noise, &u64); is!(proven, &bool); } } }
    fn type_id(a0: &This) { is!(<This>::type_id(a0), u16); }
    fn unit(a0: &This, a1: &quorate_crypto::fixed::FixedPoint) { is!(<This>::unit(a0, a1), Result<u128, quorate_crypto::fixed::CodecError>); }
};
const _: () = { use quorate_protocols::payload::SLOPE_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::payload::TRIM_WORDS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::payload::check_part as This;
    fn check_part(a0: &quorate_protocols::payload::PayloadSpec, a1: &quorate_crypto::fixed::FixedPoint, a2: u64, a3: (u64, u64), a4: &[i64]) { is!(This(a0, a1, a2, a3, a4), Result<(), quorate_protocols::payload::PayloadError>); }
};
const _: () = { use quorate_protocols::payload::pair as This;
    fn pair(a0: [i64; 2]) { is!(This(a0), i64); }
};
const _: () = { use quorate_protocols::payload::plaintext_bytes as This;
    fn plaintext_bytes(a0: &quorate_protocols::payload::PayloadSpec, a1: quorate_crypto::sum::Ring, a2: &quorate_crypto::fixed::FixedPoint, a3: u64, a4: u64, a5: &[i64]) { is!(This(a0, a1, a2, a3, a4, a5), Result<Vec<u8>, quorate_protocols::payload::PayloadError>); }
};
const _: () = { use quorate_protocols::payload::read_sum as This;
    fn read_sum(a0: &quorate_protocols::payload::PayloadSpec, a1: quorate_crypto::sum::Ring, a2: &quorate_crypto::fixed::FixedPoint, a3: u64, a4: u64, a5: &[u8]) { is!(This(a0, a1, a2, a3, a4, a5), Result<quorate_protocols::payload::OpenedSum, quorate_protocols::payload::PayloadError>); }
};
const _: () = { use quorate_protocols::payload::unpair as This;
    fn unpair(a0: i64) { is!(This(a0), [i64; 2]); }
};
const _: () = { use quorate_protocols::policy::BudgetAccount as This;
    fn charge(a0: &mut This, a1: Option<&quorate_protocols::policy::JobCharges>, a2: &quorate_protocols::policy::Charge, a3: Option<f64>) { is!(<This>::charge(a0, a1, a2, a3), Result<Option<quorate_protocols::policy::JobCharges>, quorate_protocols::rejection::Rejection>); }
    fn is_short(a0: &This) { is!(<This>::is_short(a0), bool); }
    fn of<'a>(a0: impl IntoIterator<Item = &'a quorate_protocols::policy::JobCharges>) { is!(<This>::of(a0), This); }
    fn refund(a0: &mut This, a1: &mut quorate_protocols::policy::JobCharges, a2: u32) { is!(<This>::refund(a0, a1, a2), ()); }
    fn spent(a0: &This, a1: quorate_protocols::ids::Name, a2: f64) { is!(<This>::spent(a0, a1, a2), quorate_protocols::policy::Spent); }
};
const _: () = { use quorate_protocols::policy::Charge as This;
    fn shape(value: &This) { match value { This { job, round, noise } => { is!(job, &quorate_crypto::merkle::Hash); is!(round, &u32); is!(noise, &quorate_protocols::policy::NoiseSpec); } } }
};
const _: () = { use quorate_protocols::policy::JobCharges as This;
    fn in_full(a0: &quorate_protocols::policy::NoiseSpec, a1: impl IntoIterator<Item = u32>) { is!(<This>::in_full(a0, a1), This); }
    fn is_empty(a0: &This) { is!(<This>::is_empty(a0), bool); }
    fn is_valid(a0: &This) { is!(<This>::is_valid(a0), bool); }
    fn merge(a0: &mut This, a1: &This) { is!(<This>::merge(a0, a1), ()); }
};
const _: () = { use quorate_protocols::policy::MAX_NOISED_ROUNDS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::policy::MOST_EPSILON as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::policy::Mechanism as This;
    fn shape(value: &This) { match value { This::Gaussian {} => {} This::Laplace {} => {} } }
};
const _: () = { use quorate_protocols::policy::NoiseSpec as This;
    fn epsilon_of(a0: &This, a1: u32) { is!(<This>::epsilon_of(a0, a1), f64); }
    fn fault(a0: &This) { is!(<This>::fault(a0), Option<&'static str>); }
    fn hides_records(a0: &This, a1: u32) { is!(<This>::hides_records(a0, a1), bool); }
    fn rho(a0: &This) { is!(<This>::rho(a0), u64); }
    fn shape(value: &This) { match value { This { unit, mechanism, multiplier, clip, epsilon, delta, data_set } => { is!(unit, &quorate_protocols::policy::Unit); is!(mechanism, &quorate_protocols::policy::Mechanism); is!(multiplier, &f64); is!(clip, &f64); is!(epsilon, &f64); is!(delta, &f64); is!(data_set, &quorate_protocols::ids::Name); } } }
};
const _: () = { use quorate_protocols::policy::OWNER_DELTA as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::policy::PrivacyBudget as This;
    fn charge(a0: &mut This, a1: &quorate_protocols::policy::Charge, a2: Option<f64>) { is!(<This>::charge(a0, a1, a2), Result<(), quorate_protocols::rejection::Rejection>); }
    fn into_jobs(a0: This) { is!(<This>::into_jobs(a0), std::collections::BTreeMap<quorate_crypto::merkle::Hash, quorate_protocols::policy::JobCharges>); }
    fn refund(a0: &mut This, a1: &quorate_crypto::merkle::Hash, a2: u32) { is!(<This>::refund(a0, a1, a2), ()); }
    fn spent(a0: &This, a1: quorate_protocols::ids::Name, a2: f64) { is!(<This>::spent(a0, a1, a2), quorate_protocols::policy::Spent); }
};
const _: () = { use quorate_protocols::policy::RHO_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::policy::Spent as This;
    fn shape(value: &This) { match value { This { data_set, rounds, rho, delta, zcdp, exact } => { is!(data_set, &quorate_protocols::ids::Name); is!(rounds, &u64); is!(rho, &f64); is!(delta, &f64); is!(zcdp, &f64); is!(exact, &Option<f64>); } } }
};
const _: () = { use quorate_protocols::policy::Unit as This;
    fn shape(value: &This) { match value { This::Record {} => {} This::Party {} => {} } }
};
const _: () = { use quorate_protocols::policy::companions::CompanionHistory as This;
    fn abort(a0: &mut This, a1: quorate_crypto::merkle::Hash, a2: u32) { is!(<This>::abort(a0, a1, a2), bool); }
    fn check(a0: &This, a1: (&quorate_protocols::job::Manifest, u32), a2: (&quorate_protocols::policy::companions::Tables, &std::collections::BTreeSet<quorate_protocols::policy::companions::DataSet>), a3: impl Fn(&quorate_protocols::ids::Name) -> quorate_protocols::ids::Name) { is!(<This>::check(a0, a1, a2, a3), Result<(), quorate_protocols::rejection::Rejection>); }
    fn decide(a0: &mut This, a1: &quorate_protocols::policy::companions::Consent) { is!(<This>::decide(a0, a1), bool); }
    fn find_exposed(a0: &This, a1: &This, a2: impl Fn(&quorate_protocols::ids::Name) -> quorate_protocols::ids::Name) { is!(<This>::find_exposed(a0, a1, a2), std::collections::BTreeSet<quorate_protocols::policy::companions::DataSet>); }
    fn has_agreed(a0: &This, a1: &quorate_protocols::policy::companions::DataSet) { is!(<This>::has_agreed(a0, a1), bool); }
    fn has_promised(a0: &This, a1: &quorate_crypto::merkle::Hash) { is!(<This>::has_promised(a0, a1), bool); }
    fn hear(a0: &mut This, a1: &quorate_protocols::policy::companions::Tables, a2: &std::collections::BTreeSet<quorate_protocols::policy::companions::DataSet>) { is!(<This>::hear(a0, a1, a2), ()); }
    fn is_settled(a0: &This, a1: &quorate_protocols::policy::companions::Tables, a2: &std::collections::BTreeSet<quorate_protocols::policy::companions::DataSet>) { is!(<This>::is_settled(a0, a1, a2), bool); }
    fn latest(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::latest(a0, a1), std::collections::BTreeMap<[u8; 16], u32>); }
    fn merge(a0: &mut This, a1: &This) { is!(<This>::merge(a0, a1), ()); }
    fn open(a0: &mut This, a1: &quorate_protocols::policy::companions::Tables) { is!(<This>::open(a0, a1), ()); }
    fn promise(a0: &mut This, a1: quorate_crypto::merkle::Hash, a2: u32, a3: quorate_protocols::policy::companions::Tables) { is!(<This>::promise(a0, a1, a2, a3), ()); }
    fn release(a0: &mut This, a1: quorate_crypto::merkle::Hash, a2: u32) { is!(<This>::release(a0, a1, a2), bool); }
    fn withdraw_consents(a0: &mut This) { is!(<This>::withdraw_consents(a0), ()); }
};
const _: () = { use quorate_protocols::policy::companions::Companions as This;
    fn alone(a0: &This, a1: &quorate_protocols::policy::companions::Tables, a2: u32, a3: impl Fn(&quorate_protocols::policy::companions::DataSet) -> bool, a4: impl Fn(&quorate_protocols::ids::Name) -> quorate_protocols::ids::Name) { is!(<This>::alone(a0, a1, a2, a3, a4), std::collections::BTreeSet<quorate_protocols::policy::companions::DataSet>); }
    fn is_settled(a0: &This, a1: &quorate_protocols::policy::companions::Tables) { is!(<This>::is_settled(a0, a1), bool); }
    fn latest(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::latest(a0, a1), std::collections::BTreeMap<[u8; 16], u32>); }
    fn open(a0: &mut This, a1: &quorate_protocols::policy::companions::Tables) { is!(<This>::open(a0, a1), ()); }
    fn out_of_order(a0: &This, a1: &quorate_protocols::policy::companions::Tables) { is!(<This>::out_of_order(a0, a1), std::collections::BTreeSet<quorate_protocols::policy::companions::DataSet>); }
};
const _: () = { use quorate_protocols::policy::companions::Consent as This;
    fn shape(value: &This) { match value { This { tenant, data, seen_alone, at_ms } => { is!(tenant, &quorate_protocols::ids::Name); is!(data, &quorate_protocols::policy::companions::DataSet); is!(seen_alone, &bool); is!(at_ms, &u64); } } }
};
const _: () = { use quorate_protocols::policy::companions::DataSet as This;
    fn shape(value: &This) { match value { This { party, id } => { is!(party, &quorate_protocols::ids::Name); is!(id, &[u8; 16]); } } }
};
const _: () = { use quorate_protocols::policy::companions::LEAST_COMPANIONS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::policy::companions::Tables as This;
    fn alias(value: &(std::collections::BTreeMap<quorate_protocols::policy::companions::DataSet, u32>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::policy::companions::tables_of as This;
    fn tables_of(a0: &quorate_protocols::round::messages::Freeze) { is!(This(a0), Result<(quorate_protocols::policy::companions::Tables, std::collections::BTreeSet<quorate_protocols::policy::companions::DataSet>), quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::policy::noise::NoiseError as This;
    fn shape(value: &This) { match value { This::Payload { 0: f0 } => { is!(f0, &quorate_protocols::payload::PayloadError); } This::Round { 0: f0 } => { is!(f0, &u32); } This::Clip {} => {} This::Scale {} => {} _other => {} } }
};
const _: () = { use quorate_protocols::policy::noise::add_share as This;
    fn add_share<R: rand_core::CryptoRng>(a0: quorate_protocols::policy::Mechanism, a1: f64, a2: u32, a3: u64, a4: &mut R, a5: &mut [i64]) { is!(This::<R>(a0, a1, a2, a3, a4, a5), Result<(), quorate_protocols::policy::noise::NoiseError>); }
};
const _: () = { use quorate_protocols::policy::noise::can_be_drawn as This;
    fn can_be_drawn(a0: &quorate_protocols::job::Manifest) { is!(This(a0), bool); }
};
const _: () = { use quorate_protocols::policy::noise::fault as This;
    fn fault(a0: &quorate_protocols::workload::Workload, a1: &quorate_protocols::policy::NoiseSpec) { is!(This(a0, a1), Option<&'static str>); }
};
const _: () = { use quorate_protocols::policy::noise::noised as This;
    fn noised<R: rand_core::CryptoRng>(a0: &quorate_protocols::job::Manifest, a1: u32, a2: quorate_protocols::payload::Contribution, a3: &mut R) { is!(This::<R>(a0, a1, a2, a3), Result<zeroize::Zeroizing<Vec<u8>>, quorate_protocols::policy::noise::NoiseError>); }
};
const _: () = { use quorate_protocols::policy::noise::replayable_seed as This;
    fn replayable_seed(a0: &[u8], a1: u32, a2: &quorate_protocols::ids::Name) { is!(This(a0, a1, a2), [u8; 32]); }
};
const _: () = { use quorate_protocols::policy::noise::room_of as This;
    fn room_of(a0: quorate_protocols::policy::Mechanism, a1: f64, a2: u32) { is!(This(a0, a1, a2), u64); }
};
const _: () = { use quorate_protocols::policy::noise::round_scale as This;
    fn round_scale(a0: &quorate_protocols::workload::Workload, a1: &quorate_protocols::policy::NoiseSpec, a2: u32, a3: u32) { is!(This(a0, a1, a2, a3), f64); }
};
const _: () = { use quorate_protocols::policy::noise::scale_of as This;
    fn scale_of(a0: &quorate_protocols::policy::NoiseSpec, a1: f64, a2: u32) { is!(This(a0, a1, a2), f64); }
};
const _: () = { use quorate_protocols::policy::noise::sensitivity as This;
    fn sensitivity(a0: &quorate_protocols::workload::Workload, a1: &quorate_protocols::policy::NoiseSpec, a2: u32) { is!(This(a0, a1, a2), f64); }
};
const _: () = { use quorate_protocols::policy::noise::word_room as This;
    fn word_room(a0: &quorate_protocols::job::Manifest, a1: u32) { is!(This(a0, a1), u64); }
};
const _: () = { use quorate_protocols::proved_bound::CARD as This;
    fn constant() { is!(&This, &quorate_protocols::security_properties::SecurityProperties); }
};
const _: () = { use quorate_protocols::proved_bound::PROTOCOL_ID as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_protocols::pv4fad::BlobSource as This;
    fn get<Implementor: This>(a0: &Implementor, a1: &quorate_crypto::merkle::Hash) { is!(<Implementor as This>::get(a0, a1), Option<Vec<u8>>); }
};
const _: () = { use quorate_protocols::pv4fad::CARD as This;
    fn constant() { is!(&This, &quorate_protocols::security_properties::SecurityProperties); }
};
const _: () = { use quorate_protocols::pv4fad::Envelope as This;
    fn open(a0: &This, a1: &quorate_crypto::keys::Identity) { is!(<This>::open(a0, a1), Result<quorate_protocols::pv4fad::messages::RelayedMessage, quorate_protocols::rejection::Rejection>); }
    fn seal(a0: quorate_crypto::merkle::Hash, a1: (&quorate_crypto::keys::Identity, &quorate_protocols::ids::Name), a2: (&quorate_crypto::keys::ExchangeKey, &quorate_protocols::ids::Name), a3: &quorate_protocols::pv4fad::messages::RelayedMessage) { is!(<This>::seal(a0, a1, a2, a3), Result<quorate_protocols::wire::Verified<This>, quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This { job, from, to, sealed } => { is!(job, &quorate_crypto::merkle::Hash); is!(from, &quorate_protocols::ids::Name); is!(to, &quorate_protocols::ids::Name); is!(sealed, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::pv4fad::Figures as This;
    fn alias(value: &(quorate_protocols::pv4fad::PaymentsParams)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::pv4fad::JobTools as This;
    fn shape<'a>(value: &This<'a>) { match value { This { key, values, blobs } => { is!(key, &&'a quorate_crypto::threshold::elgamal::choice::ChoiceKey); is!(values, &&'a dyn quorate_crypto::threshold::ThresholdKey); is!(blobs, &&'a dyn quorate_protocols::pv4fad::BlobSource); } } }
};
const _: () = { use quorate_protocols::pv4fad::Keep as This;
    fn of(a0: Vec<u8>) { is!(<This>::of(a0), This); }
    fn shape(value: &This) { match value { This { hash, bytes } => { is!(hash, &quorate_crypto::merkle::Hash); is!(bytes, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::pv4fad::MAX_CLASS_BITS as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_protocols::pv4fad::MAX_COORDINATES as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::pv4fad::MAX_LETTER_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::pv4fad::MAX_PAYMENTS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::pv4fad::MAX_QUERIED as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::pv4fad::MAX_QUERY_ROWS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::pv4fad::PART_ROWS as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_protocols::pv4fad::PROTOCOL_ID as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_protocols::pv4fad::PaymentsJob as This;
    fn bank(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::bank(a0, a1), Result<&quorate_protocols::job::RosterEntry, quorate_protocols::rejection::Rejection>); }
    fn bit_bindings(a0: &This, a1: u32, a2: quorate_protocols::pv4fad::Side, a3: &quorate_protocols::ids::Name, a4: &[quorate_protocols::pv4fad::RowId]) { is!(<This>::bit_bindings(a0, a1, a2, a3, a4), Vec<quorate_crypto::threshold::elgamal::choice::Binding>); }
    fn holder(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::holder(a0, a1), Option<u32>); }
    fn id(a0: &This) { is!(<This>::id(a0), quorate_crypto::merkle::Hash); }
    fn new(a0: quorate_protocols::pv4fad::PaymentsTerms, a1: Vec<u8>) { is!(<This>::new(a0, a1), Result<This, quorate_protocols::rejection::Rejection>); }
    fn noise_binding(a0: &This, a1: u32, a2: &quorate_crypto::merkle::Hash, a3: &quorate_protocols::ids::Name) { is!(<This>::noise_binding(a0, a1, a2, a3), quorate_crypto::threshold::ReplyBinding); }
    fn of(a0: &quorate_protocols::job::Manifest, a1: &quorate_protocols::round::keying::JobKey) { is!(<This>::of(a0, a1), Result<This, quorate_protocols::rejection::Rejection>); }
    fn public(a0: &This) { is!(<This>::public(a0), &[u8]); }
};
const _: () = { use quorate_protocols::pv4fad::PaymentsJobSpec as This;
    fn cells(a0: &This) { is!(<This>::cells(a0), u16); }
    fn names(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::names(a0, a1), bool); }
    fn shape(value: &This) { match value { This { network, banks, class_bits, trees, depth, part_rows, rows_per_account, max_rows, versions, queries, strict } => { is!(network, &quorate_protocols::ids::Name); is!(banks, &Vec<quorate_protocols::ids::Name>); is!(class_bits, &u16); is!(trees, &u16); is!(depth, &u16); is!(part_rows, &u16); is!(rows_per_account, &u32); is!(max_rows, &u64); is!(versions, &u32); is!(queries, &quorate_protocols::pv4fad::QueryLimits); is!(strict, &bool); } } }
};
const _: () = { use quorate_protocols::pv4fad::PaymentsParams as This;
    fn check(a0: &This) { is!(<This>::check(a0), Result<(), quorate_protocols::rejection::Rejection>); }
    fn classes(a0: &This) { is!(<This>::classes(a0), usize); }
    fn coordinates(a0: &This) { is!(<This>::coordinates(a0), usize); }
    fn floor(a0: &This) { is!(<This>::floor(a0), u32); }
    fn lanes(a0: &This) { is!(<This>::lanes(a0), usize); }
    fn noise_divisor(a0: &This) { is!(<This>::noise_divisor(a0), u32); }
    fn noise_shape(a0: &This) { is!(<This>::noise_shape(a0), quorate_crypto::sum::SumShape); }
    fn of(a0: &quorate_protocols::job::Manifest) { is!(<This>::of(a0), Result<This, quorate_protocols::rejection::Rejection>); }
    fn part_len(a0: &This) { is!(<This>::part_len(a0), usize); }
    fn pooled_sigma(a0: &This, a1: usize) { is!(<This>::pooled_sigma(a0, a1), Option<f64>); }
    fn shape(value: &This) { match value { This { holders, threshold, quorum, k_min, colluders, class_bits, trees, cells, part_rows, rows_per_account, max_rows, versions, noise, queries, strict } => { is!(holders, &u32); is!(threshold, &u32); is!(quorum, &u32); is!(k_min, &u32); is!(colluders, &u32); is!(class_bits, &u16); is!(trees, &u16); is!(cells, &u16); is!(part_rows, &u16); is!(rows_per_account, &u32); is!(max_rows, &u64); is!(versions, &u32); is!(noise, &Option<quorate_protocols::policy::NoiseSpec>); is!(queries, &quorate_protocols::pv4fad::QueryLimits); is!(strict, &bool); } } }
    fn sigma(a0: &This) { is!(<This>::sigma(a0), Option<f64>); }
};
const _: () = { use quorate_protocols::pv4fad::PaymentsTerms as This;
    fn check(a0: &This) { is!(<This>::check(a0), Result<(), quorate_protocols::rejection::Rejection>); }
    fn check_minima(a0: &This, a1: &quorate_protocols::job::AcceptanceMinimums) { is!(<This>::check_minima(a0, a1), Result<(), quorate_protocols::rejection::Rejection>); }
    fn of(a0: &quorate_protocols::job::Manifest, a1: &quorate_protocols::round::keying::JobKey) { is!(<This>::of(a0, a1), Result<This, quorate_protocols::rejection::Rejection>); }
    fn said(a0: &This) { is!(<This>::said(a0), Vec<u8>); }
    fn shape(value: &This) { match value { This { manifest, aggregator, authority, network, banks, figures } => { is!(manifest, &quorate_crypto::merkle::Hash); is!(aggregator, &quorate_crypto::keys::VerifyKey); is!(authority, &quorate_protocols::job::AuthorityKey); is!(network, &quorate_protocols::job::RosterEntry); is!(banks, &Vec<quorate_protocols::job::RosterEntry>); is!(figures, &quorate_protocols::pv4fad::PaymentsParams); } } }
};
const _: () = { use quorate_protocols::pv4fad::PvSpec as This;
    fn alias(value: &(quorate_protocols::pv4fad::PaymentsJobSpec)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::pv4fad::QueryLimits as This;
    fn shape(value: &This) { match value { This { total, per_window, window_ms, per_account } => { is!(total, &u64); is!(per_window, &u32); is!(window_ms, &u64); is!(per_account, &u32); } } }
};
const _: () = { use quorate_protocols::pv4fad::RowId as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &[u8; 16]); } } }
};
const _: () = { use quorate_protocols::pv4fad::Side as This;
    fn BOTH() { is!(&<This>::BOTH, &[This; 2]); }
    fn byte(a0: This) { is!(<This>::byte(a0), u8); }
    fn shape(value: &This) { match value { This::Ordering {} => {} This::Beneficiary {} => {} } }
};
const _: () = { use quorate_protocols::pv4fad::World as This;
    fn alias<'a>(value: &(quorate_protocols::pv4fad::JobTools<'a>)) { is!(value, &This<'a>); }
};
const _: () = { use quorate_protocols::pv4fad::aggregator::PaymentsAggregatorJob as This;
    fn close(a0: &This, a1: &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::relay::Close>) { is!(<This>::close(a0, a1), Result<Option<quorate_protocols::rejection::Rejection>, quorate_protocols::rejection::Rejection>); }
    fn collects(a0: &This, a1: &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::relay::Collect>) { is!(<This>::collects(a0, a1), Result<quorate_protocols::wire::Verified<quorate_protocols::pv4fad::relay::Collect>, quorate_protocols::rejection::Rejection>); }
    fn job(a0: &This) { is!(<This>::job(a0), &quorate_protocols::pv4fad::PaymentsJob); }
    fn log(a0: &mut This, a1: &quorate_protocols::machine::Context<'_>, a2: &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::Assigned>) { is!(<This>::log(a0, a1, a2), Result<(quorate_protocols::machine::AuditEvent, quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::AssignmentLogged>), quorate_protocols::rejection::Rejection>); }
    fn logged(a0: &This, a1: u32) { is!(<This>::logged(a0, a1), Option<quorate_crypto::merkle::Hash>); }
    fn new(a0: quorate_protocols::pv4fad::PaymentsJob) { is!(<This>::new(a0), This); }
    fn route(a0: &This, a1: &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::Envelope>) { is!(<This>::route(a0, a1), Result<(quorate_protocols::machine::Peer, quorate_protocols::wire::Verified<quorate_protocols::pv4fad::Envelope>), quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::pv4fad::authority::AuthorityTools as This;
    fn shape<'a>(value: &This<'a>) { match value { This { world, share } => { is!(world, &quorate_protocols::pv4fad::JobTools<'a>); is!(share, &&'a quorate_crypto::threshold::KeySecret); } } }
};
const _: () = { use quorate_protocols::pv4fad::authority::AuthorityWorld as This;
    fn alias<'a>(value: &(quorate_protocols::pv4fad::authority::AuthorityTools<'a>)) { is!(value, &This<'a>); }
};
const _: () = { use quorate_protocols::pv4fad::authority::PaymentsAuthorityJob as This;
    fn end(a0: This, a1: &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::relay::Close>) { is!(<This>::end(a0, a1), Result<This, quorate_protocols::rejection::Rejection>); }
    fn handle(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: &quorate_protocols::pv4fad::authority::AuthorityTools<'_>, a3: &quorate_protocols::pv4fad::messages::RelayedMessage) { is!(<This>::handle(a0, a1, a2, a3), Result<(This, Vec<quorate_protocols::pv4fad::authority::PaymentsAuthorityOutput>), quorate_protocols::machine::Bug>); }
    fn is_over(a0: &This) { is!(<This>::is_over(a0), bool); }
    fn new(a0: quorate_protocols::pv4fad::PaymentsJob) { is!(<This>::new(a0), This); }
    fn refuse(a0: &This, a1: &quorate_protocols::machine::Context<'_>, a2: &quorate_protocols::pv4fad::messages::RelayedMessage, a3: &quorate_protocols::rejection::Rejection) { is!(<This>::refuse(a0, a1, a2, a3), quorate_protocols::pv4fad::authority::PaymentsAuthorityOutput); }
};
const _: () = { use quorate_protocols::pv4fad::authority::PaymentsAuthorityOutput as This;
    fn alias(value: &(quorate_protocols::machine::Output<quorate_protocols::pv4fad::messages::RelayedMessage, quorate_protocols::pv4fad::Keep>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::pv4fad::bank::Accounts as This;
    fn normalise_number<Implementor: This>(a0: &Implementor, a1: &str) { is!(<Implementor as This>::normalise_number(a0, a1), zeroize::Zeroizing<String>); }
    fn severity<Implementor: This>(a0: &Implementor, a1: quorate_protocols::pv4fad::Side, a2: &quorate_protocols::pv4fad::messages::Account) { is!(<Implementor as This>::severity(a0, a1, a2), u8); }
};
const _: () = { use quorate_protocols::pv4fad::bank::BankJob as This;
    fn handle(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: &quorate_protocols::pv4fad::bank::BankTools<'_>, a3: &quorate_protocols::pv4fad::messages::RelayedMessage) { is!(<This>::handle(a0, a1, a2, a3), Result<(This, Vec<quorate_protocols::pv4fad::bank::BankOutput>), quorate_protocols::machine::Bug>); }
    fn new(a0: &quorate_protocols::machine::Context<'_>, a1: quorate_protocols::ids::Name, a2: quorate_protocols::pv4fad::PaymentsJob, a3: &quorate_protocols::job::AcceptanceMinimums) { is!(<This>::new(a0, a1, a2, a3), Result<This, quorate_protocols::rejection::Rejection>); }
    fn refuse(a0: &This, a1: &quorate_protocols::machine::Context<'_>, a2: &quorate_protocols::pv4fad::messages::RelayedMessage, a3: &quorate_protocols::rejection::Rejection) { is!(<This>::refuse(a0, a1, a2, a3), quorate_protocols::pv4fad::bank::BankOutput); }
};
const _: () = { use quorate_protocols::pv4fad::bank::BankOutput as This;
    fn alias(value: &(quorate_protocols::machine::Output<quorate_protocols::pv4fad::messages::RelayedMessage, quorate_protocols::pv4fad::Keep>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::pv4fad::bank::BankTools as This;
    fn shape<'a>(value: &This<'a>) { match value { This { world, share, accounts } => { is!(world, &quorate_protocols::pv4fad::JobTools<'a>); is!(share, &&'a quorate_crypto::threshold::KeySecret); is!(accounts, &&'a dyn quorate_protocols::pv4fad::bank::Accounts); } } }
};
const _: () = { use quorate_protocols::pv4fad::bank::BankWorld as This;
    fn alias<'a>(value: &(quorate_protocols::pv4fad::bank::BankTools<'a>)) { is!(value, &This<'a>); }
};
const _: () = { use quorate_protocols::pv4fad::blob_hash as This;
    fn blob_hash(a0: &[u8]) { is!(This(a0), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::pv4fad::ciphers_hash as This;
    fn ciphers_hash(a0: &[u8]) { is!(This(a0), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::pv4fad::forest::BITS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::pv4fad::forest::CLASSES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::pv4fad::forest::ForestCells as This;
    fn add(a0: &mut This, a1: &quorate_protocols::pv4fad::forest::PaymentsForest, a2: &[i32], a3: bool, a4: [bool; 2]) { is!(<This>::add(a0, a1, a2, a3, a4), ()); }
    fn counts(a0: &This) { is!(<This>::counts(a0), &[i64]); }
    fn counts_mut(a0: &mut This) { is!(<This>::counts_mut(a0), &mut [i64]); }
    fn new(a0: &quorate_protocols::pv4fad::forest::PaymentsForest) { is!(<This>::new(a0), This); }
    fn opened(a0: &quorate_protocols::pv4fad::forest::PaymentsForest, a1: Vec<i64>) { is!(<This>::opened(a0, a1), Result<This, quorate_protocols::pv4fad::forest::ForestError>); }
};
const _: () = { use quorate_protocols::pv4fad::forest::ForestError as This;
    fn shape(value: &This) { match value { This::Size { what, most } => { is!(what, &&'static str); is!(most, &u64); } This::Range { 0: f0 } => { is!(f0, &String); } This::Shape { 0: f0, 1: f1 } => { is!(f0, &usize); is!(f1, &usize); } _other => {} } }
};
const _: () = { use quorate_protocols::pv4fad::forest::ForestSpec as This;
    fn cells(a0: &This) { is!(<This>::cells(a0), u64); }
    fn check(a0: &This) { is!(<This>::check(a0), Result<(), quorate_protocols::pv4fad::forest::ForestError>); }
    fn leaves(a0: &This) { is!(<This>::leaves(a0), u64); }
    fn shape(value: &This) { match value { This { trees, depth, columns, seed } => { is!(trees, &u32); is!(depth, &u32); is!(columns, &Vec<quorate_protocols::pv4fad::forest::SplitRange>); is!(seed, &[u8; 32]); } } }
};
const _: () = { use quorate_protocols::pv4fad::forest::LABELS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::pv4fad::forest::LeafScores as This;
    fn new(a0: &quorate_protocols::pv4fad::forest::PaymentsForest, a1: &quorate_protocols::pv4fad::forest::Totals, a2: &quorate_protocols::pv4fad::forest::ForestCells, a3: quorate_protocols::pv4fad::forest::Prior) { is!(<This>::new(a0, a1, a2, a3), This); }
    fn of(a0: &This, a1: &quorate_protocols::pv4fad::forest::PaymentsForest, a2: &[i32]) { is!(<This>::of(a0, a1, a2), [u64; quorate_protocols::pv4fad::forest::CLASSES]); }
};
const _: () = { use quorate_protocols::pv4fad::forest::MAX_CELLS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::pv4fad::forest::MAX_COLUMNS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::pv4fad::forest::MAX_DEPTH as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::pv4fad::forest::MAX_TREES as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::pv4fad::forest::ONE as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::pv4fad::forest::PaymentsForest as This;
    fn cell(a0: &This, a1: u32, a2: u32, a3: bool, a4: usize) { is!(<This>::cell(a0, a1, a2, a3, a4), usize); }
    fn draw(a0: &quorate_protocols::pv4fad::forest::ForestSpec) { is!(<This>::draw(a0), Result<This, quorate_protocols::pv4fad::forest::ForestError>); }
    fn leaf(a0: &This, a1: u32, a2: &[i32]) { is!(<This>::leaf(a0, a1, a2), u32); }
    fn leaves<'a>(a0: &'a This, a1: &'a [i32]) { let _: &dyn Iterator<Item = u32> = &<This>::leaves(a0, a1); }
    fn pool(a0: &This, a1: &quorate_protocols::pv4fad::forest::Totals, a2: &quorate_protocols::pv4fad::forest::ForestCells, a3: &[i32]) { is!(<This>::pool(a0, a1, a2, a3), quorate_protocols::pv4fad::forest::Pool); }
    fn sensitivity_squared(a0: &This, a1: u32) { is!(<This>::sensitivity_squared(a0, a1), u64); }
    fn spec(a0: &This) { is!(<This>::spec(a0), &quorate_protocols::pv4fad::forest::ForestSpec); }
};
const _: () = { use quorate_protocols::pv4fad::forest::Pool as This;
    fn shape(value: &This) { match value { This { classes, rows } => { is!(classes, &[[i64; 2]; quorate_protocols::pv4fad::forest::CLASSES]); is!(rows, &[u64; 2]); } } }
};
const _: () = { use quorate_protocols::pv4fad::forest::PooledRule as This;
    fn new(a0: u32, a1: Option<f64>) { is!(<This>::new(a0, a1), This); }
    fn score(a0: &This, a1: u64, a2: [i64; 2], a3: [u64; 2]) { is!(<This>::score(a0, a1, a2, a3), u64); }
    fn shape(value: &This) { match value { This { weight } => { is!(weight, &u64); } } }
};
const _: () = { use quorate_protocols::pv4fad::forest::Prior as This;
    fn new(a0: u32, a1: Option<f64>) { is!(<This>::new(a0, a1), This); }
    fn shape(value: &This) { match value { This { weight, variance } => { is!(weight, &u64); is!(variance, &u64); } } }
};
const _: () = { use quorate_protocols::pv4fad::forest::SCORE_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::pv4fad::forest::Severity as This;
    fn ALL() { is!(&<This>::ALL, &[This; quorate_protocols::pv4fad::forest::CLASSES]); }
    fn bits(a0: This) { is!(<This>::bits(a0), [bool; 2]); }
    fn class(a0: This) { is!(<This>::class(a0), usize); }
    fn shape(value: &This) { match value { This::Clean {} => {} This::Soft {} => {} This::Hard {} => {} } }
};
const _: () = { use quorate_protocols::pv4fad::forest::SplitRange as This;
    fn shape(value: &This) { match value { This { name, low, high, weight } => { is!(name, &String); is!(low, &i32); is!(high, &i32); is!(weight, &u32); } } }
};
const _: () = { use quorate_protocols::pv4fad::forest::Totals as This;
    fn add(a0: &mut This, a1: &quorate_protocols::pv4fad::forest::PaymentsForest, a2: &[i32], a3: bool) { is!(<This>::add(a0, a1, a2, a3), ()); }
    fn new(a0: &quorate_protocols::pv4fad::forest::PaymentsForest) { is!(<This>::new(a0), This); }
};
const _: () = { use quorate_protocols::pv4fad::forest::WEIGHT_BITS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::pv4fad::messages::Account as This;
    fn check(a0: &This) { is!(<This>::check(a0), Result<(), quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This { account, name } => { is!(account, &String); is!(name, &String); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::Assigned as This;
    fn shape(value: &This) { match value { This { job, version, hash } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(hash, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::AssignmentLogged as This;
    fn shape(value: &This) { match value { This { job, version, hash, index } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(hash, &quorate_crypto::merkle::Hash); is!(index, &u64); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::ByBank as This;
    fn bank<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::bank(a0), &quorate_protocols::ids::Name); }
};
const _: () = { use quorate_protocols::pv4fad::messages::CellSumEvidence as This;
    fn shape(value: &This) { match value { This::Ordering { rows, part } => { is!(rows, &Vec<quorate_protocols::pv4fad::RowId>); is!(part, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::FlagPart>); } This::Beneficiary { rows, inputs, part, cells } => { is!(rows, &Vec<quorate_protocols::pv4fad::RowId>); is!(inputs, &Vec<u8>); is!(part, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::FlagPart>); is!(cells, &Vec<u16>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::CellSums as This;
    fn shape(value: &This) { match value { This { job, version, assigned, sums } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(assigned, &quorate_crypto::merkle::Hash); is!(sums, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::FlagAsk as This;
    fn shape(value: &This) { match value { This { job, version, bank, side, part, inputs } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(bank, &quorate_protocols::ids::Name); is!(side, &quorate_protocols::pv4fad::Side); is!(part, &u16); is!(inputs, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::FlagPart as This;
    fn shape(value: &This) { match value { This { job, version, bank, side, part, rows, inputs, ciphers, proofs } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(bank, &quorate_protocols::ids::Name); is!(side, &quorate_protocols::pv4fad::Side); is!(part, &u16); is!(rows, &quorate_crypto::merkle::Hash); is!(inputs, &quorate_crypto::merkle::Hash); is!(ciphers, &Vec<u8>); is!(proofs, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::FreezeAsk as This;
    fn shape(value: &This) { match value { This { job, version, summed, shares } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(summed, &quorate_crypto::merkle::Hash); is!(shares, &Vec<quorate_crypto::merkle::Hash>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::JoinComplete as This;
    fn shape(value: &This) { match value { This { job, version, bank, end } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(bank, &quorate_protocols::ids::Name); is!(end, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::JoinEnd as This;
    fn shape(value: &This) { match value { This { job, version, bank, parts } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(bank, &quorate_protocols::ids::Name); is!(parts, &[Vec<quorate_crypto::merkle::Hash>; 2]); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::JoinPart as This;
    fn shape(value: &This) { match value { This { job, version, bank, side, part, rows } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(bank, &quorate_protocols::ids::Name); is!(side, &quorate_protocols::pv4fad::Side); is!(part, &u16); is!(rows, &Vec<quorate_protocols::pv4fad::messages::JoinRow>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::JoinRow as This;
    fn shape(value: &This) { match value { This { row, account } => { is!(row, &quorate_protocols::pv4fad::RowId); is!(account, &quorate_protocols::pv4fad::messages::Account); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::MAX_ACCOUNT_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::pv4fad::messages::MAX_NAME_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::pv4fad::messages::MessageRejected as This;
    fn shape(value: &This) { match value { This { job, version, query, bank, refusal } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(query, &Option<u64>); is!(bank, &quorate_protocols::ids::Name); is!(refusal, &quorate_protocols::rejection::Rejection); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::NO_CELL as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_protocols::pv4fad::messages::NoiseAsk as This;
    fn shape(value: &This) { match value { This { summed, logged } => { is!(summed, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::CellSums>); is!(logged, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::AssignmentLogged>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::NoiseShare as This;
    fn shape(value: &This) { match value { This { job, version, bank, summed, reply } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(bank, &quorate_protocols::ids::Name); is!(summed, &quorate_crypto::merkle::Hash); is!(reply, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::OfJob as This;
    fn job<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::job(a0), quorate_crypto::merkle::Hash); }
    fn version<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::version(a0), u32); }
};
const _: () = { use quorate_protocols::pv4fad::messages::OpenAsk as This;
    fn shape(value: &This) { match value { This { release, ciphers } => { is!(release, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::OpeningRelease>); is!(ciphers, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::OpeningRelease as This;
    fn shape(value: &This) { match value { This { job, version, opens, ciphers } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(opens, &quorate_protocols::pv4fad::messages::Opens); is!(ciphers, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::Opens as This;
    fn shape(value: &This) { match value { This::Model { summed, shares } => { is!(summed, &quorate_crypto::merkle::Hash); is!(shares, &Vec<(quorate_protocols::ids::Name, quorate_crypto::merkle::Hash)>); } This::Query { query, table } => { is!(query, &u64); is!(table, &quorate_crypto::merkle::Hash); } This::Pooled { query, table, frozen } => { is!(query, &u64); is!(table, &quorate_crypto::merkle::Hash); is!(frozen, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::PickedRows as This;
    fn shape(value: &This) { match value { This { job, version, bank, table, side, ciphers, proofs } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(bank, &quorate_protocols::ids::Name); is!(table, &quorate_crypto::merkle::Hash); is!(side, &quorate_protocols::pv4fad::Side); is!(ciphers, &Vec<u8>); is!(proofs, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::QueryAccounts as This;
    fn shape(value: &This) { match value { This { job, version, table, side, accounts, candidates } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(table, &quorate_crypto::merkle::Hash); is!(side, &quorate_protocols::pv4fad::Side); is!(accounts, &Vec<quorate_protocols::pv4fad::messages::Account>); is!(candidates, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::QueryFields as This;
    fn shape(value: &This) { match value { This { version, query, ordering, beneficiary, rows } => { is!(version, &u32); is!(query, &u64); is!(ordering, &quorate_protocols::ids::Name); is!(beneficiary, &quorate_protocols::ids::Name); is!(rows, &Vec<quorate_protocols::pv4fad::RowId>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::QueryTable as This;
    fn shape(value: &This) { match value { This { job, version, fields, reply } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(fields, &quorate_protocols::pv4fad::messages::QueryFields); is!(reply, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::RelayedMessage as This;
    fn name(a0: &This) { is!(<This>::name(a0), &'static str); }
    fn query(a0: &This) { is!(<This>::query(a0), Option<u64>); }
    fn shape(value: &This) { match value { This::JoinPart { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::JoinPart>); } This::JoinEnd { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::JoinEnd>); } This::Joined { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::JoinComplete>); } This::FlagAsk { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::FlagAsk>); } This::FlagPart { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::FlagPart>); } This::Assigned { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::Assigned>); } This::Logged { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::AssignmentLogged>); } This::Evidence { 0: f0 } => { is!(f0, &Box<quorate_protocols::pv4fad::messages::CellSumEvidence>); } This::SumAsk { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::SumAsk>); } This::Summed { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::CellSums>); } This::NoiseAsk { 0: f0 } => { is!(f0, &quorate_protocols::pv4fad::messages::NoiseAsk); } This::NoiseShare { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::NoiseShare>); } This::FreezeAsk { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::FreezeAsk>); } This::Released { 0: f0, 1: f1 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::OpeningRelease>); is!(f1, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::SealedPartial>); } This::OpenAsk { 0: f0 } => { is!(f0, &quorate_protocols::pv4fad::messages::OpenAsk); } This::Partial { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::SealedPartial>); } This::QueryAsk { 0: f0, 1: f1 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::QueryTable>); is!(f1, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::QueryAccounts>); } This::Picked { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::PickedRows>); } This::ReleaseAsk { 0: f0 } => { is!(f0, &Box<quorate_protocols::pv4fad::messages::ReleaseAsk>); } This::Refused { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::MessageRejected>); } This::Frozen { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::strict::FrozenCells>); } This::PooledAsk { 0: f0 } => { is!(f0, &Box<quorate_protocols::pv4fad::strict::PooledAsk>); } } }
    fn version(a0: &This) { is!(<This>::version(a0), u32); }
};
const _: () = { use quorate_protocols::pv4fad::messages::ReleaseAsk as This;
    fn shape(value: &This) { match value { This { table, ordering, beneficiary } => { is!(table, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::QueryTable>); is!(ordering, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::PickedRows>); is!(beneficiary, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::PickedRows>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::SealedPartial as This;
    fn shape(value: &This) { match value { This { job, version, bank, release, bytes } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(bank, &quorate_protocols::ids::Name); is!(release, &quorate_crypto::merkle::Hash); is!(bytes, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::SumAsk as This;
    fn shape(value: &This) { match value { This { job, version, logged, salt, evidence } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(logged, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::AssignmentLogged>); is!(salt, &[u8; 32]); is!(evidence, &Vec<quorate_crypto::merkle::Hash>); } } }
};
const _: () = { use quorate_protocols::pv4fad::messages::assignment_hash as This;
    fn assignment_hash(a0: &quorate_crypto::merkle::Hash, a1: u32, a2: &[u8; 32], a3: &[quorate_crypto::merkle::Hash]) { is!(This(a0, a1, a2, a3), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::pv4fad::network::CellAssignment as This;
    fn cell<Implementor: This>(a0: &Implementor, a1: u16, a2: usize) { is!(<Implementor as This>::cell(a0, a1, a2), u16); }
};
const _: () = { use quorate_protocols::pv4fad::network::NetworkJob as This;
    fn advance(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: &quorate_protocols::pv4fad::network::NetworkTools<'_>) { is!(<This>::advance(a0, a1, a2), (This, Vec<quorate_protocols::pv4fad::network::NetworkOutput>)); }
    fn counts(a0: &This) { is!(<This>::counts(a0), Option<&[i64]>); }
    fn counts_payment(a0: &This, a1: &quorate_protocols::pv4fad::network::NetworkTools<'_>, a2: usize) { is!(<This>::counts_payment(a0, a1, a2), bool); }
    fn failure(a0: &This) { is!(<This>::failure(a0), Option<&quorate_protocols::rejection::Rejection>); }
    fn from_pieces(a0: &[u8], a1: impl IntoIterator<Item = (u64, Vec<u8>)>) { is!(<This>::from_pieces(a0, a1), Result<This, quorate_protocols::rejection::Rejection>); }
    fn handle(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: &quorate_protocols::pv4fad::network::NetworkTools<'_>, a3: &quorate_protocols::pv4fad::messages::RelayedMessage) { is!(<This>::handle(a0, a1, a2, a3), Result<(This, Vec<quorate_protocols::pv4fad::network::NetworkOutput>), quorate_protocols::machine::Bug>); }
    fn has_asked(a0: &This, a1: u64) { is!(<This>::has_asked(a0, a1), bool); }
    fn job(a0: &This) { is!(<This>::job(a0), &quorate_protocols::pv4fad::PaymentsJob); }
    fn lose(a0: This, a1: &quorate_protocols::ids::Name) { is!(<This>::lose(a0, a1), Result<(This, Vec<quorate_protocols::pv4fad::network::NetworkOutput>), quorate_protocols::machine::Bug>); }
    fn lost(a0: &This) { is!(<This>::lost(a0), &std::collections::BTreeSet<quorate_protocols::ids::Name>); }
    fn noise_shares(a0: &This) { is!(<This>::noise_shares(a0), usize); }
    fn phase(a0: &This) { is!(<This>::phase(a0), quorate_protocols::pv4fad::network::VersionPhase); }
    fn pooled_counts(a0: &This, a1: u64) { is!(<This>::pooled_counts(a0, a1), Option<&[[i64; 2]]>); }
    fn query(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: &quorate_protocols::pv4fad::network::NetworkTools<'_>, a3: u64, a4: [&quorate_protocols::ids::Name; 2], a5: Vec<quorate_protocols::pv4fad::network::PaymentQuery>) { is!(<This>::query(a0, a1, a2, a3, a4, a5), Result<(This, Vec<quorate_protocols::pv4fad::network::NetworkOutput>), quorate_protocols::rejection::Rejection>); }
    fn query_again(a0: This, a1: &quorate_protocols::machine::Context<'_>, a2: u64) { is!(<This>::query_again(a0, a1, a2), (This, Vec<quorate_protocols::pv4fad::network::NetworkOutput>)); }
    fn query_pooled(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: &quorate_protocols::pv4fad::network::NetworkTools<'_>, a3: u64, a4: [&quorate_protocols::ids::Name; 2], a5: Vec<quorate_protocols::pv4fad::network::Reaching>, a6: quorate_protocols::pv4fad::forest::PooledRule) { is!(<This>::query_pooled(a0, a1, a2, a3, a4, a5, a6), Result<(This, Vec<quorate_protocols::pv4fad::network::NetworkOutput>), quorate_protocols::rejection::Rejection>); }
    fn query_refusal(a0: &This, a1: u64) { is!(<This>::query_refusal(a0, a1), Option<&quorate_protocols::rejection::Rejection>); }
    fn query_waits_for(a0: &This, a1: u64) { is!(<This>::query_waits_for(a0, a1), Option<quorate_protocols::ids::Name>); }
    fn scores(a0: &This, a1: u64) { is!(<This>::scores(a0, a1), Option<&[f64]>); }
    fn start(a0: &quorate_protocols::machine::Context<'_>, a1: &quorate_protocols::pv4fad::network::NetworkTools<'_>, a2: quorate_protocols::pv4fad::PaymentsJob, a3: u32) { is!(<This>::start(a0, a1, a2, a3), Result<(This, Vec<quorate_protocols::pv4fad::network::NetworkOutput>), quorate_protocols::rejection::Rejection>); }
    fn to_pieces(a0: &mut This) { is!(<This>::to_pieces(a0), (Vec<u8>, std::collections::BTreeMap<u64, Vec<u8>>)); }
    fn waits_for(a0: &This, a1: &quorate_protocols::pv4fad::network::NetworkTools<'_>) { is!(<This>::waits_for(a0, a1), Vec<quorate_protocols::ids::Name>); }
};
const _: () = { use quorate_protocols::pv4fad::network::NetworkOutput as This;
    fn alias(value: &(quorate_protocols::machine::Output<quorate_protocols::pv4fad::messages::RelayedMessage, quorate_protocols::pv4fad::Keep>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::pv4fad::network::NetworkTools as This;
    fn shape<'a>(value: &This<'a>) { match value { This { world, payments, layout, cells } => { is!(world, &quorate_protocols::pv4fad::JobTools<'a>); is!(payments, &&'a [quorate_protocols::pv4fad::network::PaymentSides]); is!(layout, &&'a quorate_protocols::pv4fad::network::PaymentLayout); is!(cells, &&'a dyn quorate_protocols::pv4fad::network::CellAssignment); } } }
};
const _: () = { use quorate_protocols::pv4fad::network::NetworkWorld as This;
    fn alias<'a>(value: &(quorate_protocols::pv4fad::network::NetworkTools<'a>)) { is!(value, &This<'a>); }
};
const _: () = { use quorate_protocols::pv4fad::network::PaymentLayout as This;
    fn new(a0: &quorate_protocols::pv4fad::PaymentsJob, a1: &quorate_crypto::keys::Identity, a2: u32, a3: &[quorate_protocols::pv4fad::network::PaymentSides]) { is!(<This>::new(a0, a1, a2, a3), Result<This, quorate_protocols::rejection::Rejection>); }
    fn row(a0: &This, a1: usize) { is!(<This>::row(a0, a1), Option<quorate_protocols::pv4fad::RowId>); }
};
const _: () = { use quorate_protocols::pv4fad::network::PaymentQuery as This;
    fn shape(value: &This) { match value { This { accounts, scores } => { is!(accounts, &[quorate_protocols::pv4fad::messages::Account; 2]); is!(scores, &Vec<f64>); } } }
};
const _: () = { use quorate_protocols::pv4fad::network::PaymentSides as This;
    fn shape(value: &This) { match value { This { banks, accounts } => { is!(banks, &[quorate_protocols::ids::Name; 2]); is!(accounts, &[quorate_protocols::pv4fad::messages::Account; 2]); } } }
};
const _: () = { use quorate_protocols::pv4fad::network::Reaching as This;
    fn shape(value: &This) { match value { This { accounts, leaves, own } => { is!(accounts, &[quorate_protocols::pv4fad::messages::Account; 2]); is!(leaves, &Vec<[u16; 2]>); is!(own, &u64); } } }
};
const _: () = { use quorate_protocols::pv4fad::network::VersionPhase as This;
    fn shape(value: &This) { match value { This::Setup {} => {} This::Joined {} => {} This::Flagged {} => {} This::Summed {} => {} This::Frozen {} => {} This::Trained {} => {} This::Serving {} => {} This::Failed {} => {} } }
};
const _: () = { use quorate_protocols::pv4fad::relay::Close as This;
    fn shape(value: &This) { match value { This { job, failure } => { is!(job, &quorate_crypto::merkle::Hash); is!(failure, &Option<quorate_protocols::rejection::Rejection>); } } }
};
const _: () = { use quorate_protocols::pv4fad::relay::Collect as This;
    fn shape(value: &This) { match value { This { job, party, after, wait_ms } => { is!(job, &quorate_crypto::merkle::Hash); is!(party, &quorate_protocols::ids::Name); is!(after, &u64); is!(wait_ms, &u64); } } }
};
const _: () = { use quorate_protocols::pv4fad::relay::PaymentsMessage as This;
    fn shape(value: &This) { match value { This::Letter { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::Envelope>); } This::Answers { 0: f0 } => { is!(f0, &Vec<quorate_protocols::wire::Signed<quorate_protocols::pv4fad::Envelope>>); } This::Collect { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::relay::Collect>); } This::Mail { 0: f0 } => { is!(f0, &quorate_protocols::pv4fad::relay::RelayDelivery); } This::Assigned { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::Assigned>); } This::Logged { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::messages::AssignmentLogged>); } This::Close { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::relay::Close>); } } }
};
const _: () = { use quorate_protocols::pv4fad::relay::RelayDelivery as This;
    fn shape(value: &This) { match value { This { letters, outcome } => { is!(letters, &Vec<(u64, quorate_protocols::wire::Signed<quorate_protocols::pv4fad::Envelope>)>); is!(outcome, &Option<quorate_protocols::job::Outcome>); } } }
};
const _: () = { use quorate_protocols::pv4fad::rows_hash as This;
    fn rows_hash(a0: &[quorate_protocols::pv4fad::RowId]) { is!(This(a0), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::pv4fad::strict::FrozenCells as This;
    fn shape(value: &This) { match value { This { job, version, summed, shares, sums } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(summed, &quorate_crypto::merkle::Hash); is!(shares, &Vec<(quorate_protocols::ids::Name, quorate_crypto::merkle::Hash)>); is!(sums, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::pv4fad::strict::PooledAsk as This;
    fn shape(value: &This) { match value { This { ask, reached } => { is!(ask, &quorate_protocols::pv4fad::messages::ReleaseAsk); is!(reached, &quorate_protocols::wire::Signed<quorate_protocols::pv4fad::strict::Reached>); } } }
};
const _: () = { use quorate_protocols::pv4fad::strict::Reached as This;
    fn shape(value: &This) { match value { This { job, version, table, cells, seed } => { is!(job, &quorate_crypto::merkle::Hash); is!(version, &u32); is!(table, &quorate_crypto::merkle::Hash); is!(cells, &Vec<u16>); is!(seed, &[u8; 32]); } } }
};
const _: () = { use quorate_protocols::registry::PROTOCOLS as This;
    fn constant() { is!(&This, &&[quorate_protocols::registry::ProtocolInfo]); }
};
const _: () = { use quorate_protocols::registry::ProtocolInfo as This;
    fn shape(value: &This) { match value { This { id, name, card } => { is!(id, &u16); is!(name, &&'static str); is!(card, &&'static quorate_protocols::security_properties::SecurityProperties); } } }
};
const _: () = { use quorate_protocols::rejection::Code as This;
    fn ALL() { is!(&<This>::ALL, &&'static [This]); }
    fn as_str(a0: This) { is!(<This>::as_str(a0), &'static str); }
    fn parse(a0: &str) { is!(<This>::parse(a0), Option<This>); }
    fn reason(a0: This) { is!(<This>::reason(a0), &'static str); }
    fn redacted(a0: This) { is!(<This>::redacted(a0), This); }
    fn shape(value: &This) { match value { This::Malformed {} => {} This::UnsupportedVersion {} => {} This::WrongLength {} => {} This::TooLarge {} => {} This::BadY {} => {} This::BadManifest {} => {} This::BelowMinima {} => {} This::BadSignature {} => {} This::BelowFloor {} => {} This::SetTooSmall {} => {} This::NotFrozen {} => {} This::BadPromises {} => {} This::BadRoster {} => {} This::UnknownParty {} => {} This::UnknownJob {} => {} This::UnknownRound {} => {} This::LabelUsed {} => {} This::LabelReuse {} => {} This::WrongLabel {} => {} This::Tombstoned {} => {} This::Released {} => {} This::MissingTombstones {} => {} This::OutOfOrder {} => {} This::ModelMismatch {} => {} This::Late {} => {} This::Duplicate {} => {} This::ReceiptBroken {} => {} This::WrongState {} => {} This::Expired {} => {} This::CheckSlot {} => {} This::BadCiphertext {} => {} This::BadShare {} => {} This::BadKey {} => {} This::Difference {} => {} This::QuorumLost {} => {} This::Overflow {} => {} This::BudgetSpent {} => {} This::RateLimited {} => {} This::Unavailable {} => {} This::DataUnfit {} => {} This::StateUnreadable {} => {} This::PartyLeft {} => {} This::NothingCommon {} => {} This::KeysRetired {} => {} This::StoreRolledBack {} => {} This::NoCompanions {} => {} This::LogForked {} => {} This::LogUnseen {} => {} This::OutOfBound {} => {} This::CheckFailed {} => {} _other => {} } }
    fn status(a0: This) { is!(<This>::status(a0), u16); }
};
const _: () = { use quorate_protocols::rejection::Culprit as This;
    fn shape(value: &This) { match value { This::Party { 0: f0 } => { is!(f0, &quorate_protocols::ids::Name); } This::Authority { 0: f0 } => { is!(f0, &quorate_protocols::ids::Name); } This::Aggregator {} => {} } }
};
const _: () = { use quorate_protocols::rejection::Rejection as This;
    fn blaming(a0: This, a1: quorate_protocols::rejection::Culprit) { is!(<This>::blaming(a0, a1), This); }
    fn concerning(a0: This, a1: quorate_protocols::ids::Name) { is!(<This>::concerning(a0, a1), This); }
    fn new(a0: quorate_protocols::rejection::Code, a1: impl Into<String>) { is!(<This>::new(a0, a1), This); }
    fn shape(value: &This) { match value { This { code, detail, culprits, concerns } => { is!(code, &quorate_protocols::rejection::Code); is!(detail, &String); is!(culprits, &Vec<quorate_protocols::rejection::Culprit>); is!(concerns, &Vec<quorate_protocols::ids::Name>); } } }
};
const _: () = { use quorate_protocols::role::Durability as This;
    fn shape(value: &This) { match value { This::Now {} => {} This::Soon {} => {} This::WithNextStep {} => {} } }
};
const _: () = { use quorate_protocols::role::Role as This;
    fn durability<Implementor: This>(a0: &Implementor::Event) { is!(<Implementor as This>::durability(a0), quorate_protocols::role::Durability); }
    fn handle<Implementor: This>(a0: Implementor, a1: &mut quorate_protocols::machine::Context<'_>, a2: Implementor::Event) { is!(<Implementor as This>::handle(a0, a1, a2), Result<(Implementor, quorate_protocols::aggregator::Outputs<Implementor::Work>), quorate_protocols::machine::Bug>); }
    fn is_heavy<Implementor: This>(a0: &Implementor::Event) { is!(<Implementor as This>::is_heavy(a0), bool); }
    fn pending<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::pending(a0), quorate_protocols::aggregator::Outputs<Implementor::Work>); }
    fn records<Implementor: This>(a0: &Implementor::Event) { is!(<Implementor as This>::records(a0), Vec<quorate_protocols::stored::Record>); }
    fn visible<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::visible(a0), Option<Vec<Vec<u8>>>); }
};
const _: () = { use quorate_protocols::round::STEP_KEY as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::round::STEP_PARTIAL as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::round::STEP_SUBMIT as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::round::WIRE_ID as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_protocols::round::aggregator::AggregatorEvent as This;
    fn shape(value: &This) { match value { This::Message { from, message } => { is!(from, &quorate_protocols::machine::Peer); is!(message, &Box<quorate_protocols::round::messages::Message>); } This::Refused { by, request, refusal } => { is!(by, &quorate_protocols::ids::Name); is!(request, &Box<quorate_protocols::round::messages::Message>); is!(refusal, &quorate_protocols::rejection::Rejection); } This::Wake {} => {} This::Opened { label, outcome } => { is!(label, &quorate_crypto::sum::Label); is!(outcome, &Result<quorate_protocols::round::aggregator::OpenedSumRef, quorate_protocols::rejection::Rejection>); } This::Cancel {} => {} } }
};
const _: () = { use quorate_protocols::round::aggregator::AggregatorJob as This;
    fn absent_parties(a0: &This) { is!(<This>::absent_parties(a0), Vec<quorate_protocols::ids::Name>); }
    fn admit(a0: &This, a1: u64, a2: &quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>) { is!(<This>::admit(a0, a1, a2), Result<quorate_protocols::wire::Verified<quorate_protocols::round::messages::SubmitHeader>, quorate_protocols::rejection::Rejection>); }
    fn admit_partial(a0: &This, a1: &quorate_protocols::wire::Signed<quorate_protocols::round::messages::Partial>) { is!(<This>::admit_partial(a0, a1), Result<quorate_protocols::round::messages::Partial, quorate_protocols::rejection::Rejection>); }
    fn admit_prover(a0: &This, a1: u64, a2: &quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>) { is!(<This>::admit_prover(a0, a1, a2), Result<(u32, quorate_protocols::job::RosterEntry), quorate_protocols::rejection::Rejection>); }
    fn awaited(a0: &This) { is!(<This>::awaited(a0), Vec<quorate_protocols::ids::Name>); }
    fn carrier(a0: &This) { is!(<This>::carrier(a0), Option<&quorate_protocols::pv4fad::aggregator::PaymentsAggregatorJob>); }
    fn create(a0: &quorate_protocols::machine::Context<'_>, a1: quorate_protocols::job::Manifest, a2: quorate_crypto::merkle::Hash) { is!(<This>::create(a0, a1, a2), Result<(This, Vec<quorate_protocols::round::aggregator::AggregatorOutput>), quorate_protocols::rejection::Rejection>); }
    fn deadline_ms(a0: &This) { is!(<This>::deadline_ms(a0), Option<u64>); }
    fn exclude(a0: This, a1: &quorate_protocols::machine::Context<'_>, a2: &quorate_protocols::ids::Name) { is!(<This>::exclude(a0, a1, a2), (This, Vec<quorate_protocols::round::aggregator::AggregatorOutput>)); }
    fn handle(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: quorate_protocols::round::aggregator::AggregatorEvent) { is!(<This>::handle(a0, a1, a2), Result<(This, Vec<quorate_protocols::round::aggregator::AggregatorOutput>), quorate_protocols::machine::Bug>); }
    fn has_joined(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::has_joined(a0, a1), bool); }
    fn job_key(a0: &This) { is!(<This>::job_key(a0), Option<&quorate_protocols::round::keying::JobKey>); }
    fn key_bytes(a0: &This) { is!(<This>::key_bytes(a0), Option<u64>); }
    fn key_id(a0: &This) { is!(<This>::key_id(a0), quorate_crypto::merkle::Hash); }
    fn key_progress(a0: &This) { is!(<This>::key_progress(a0), Option<(u16, usize)>); }
    fn key_transcript(a0: &This) { is!(<This>::key_transcript(a0), Option<quorate_protocols::round::messages::KeyTranscript>); }
    fn last_tombstones(a0: &This) { is!(<This>::last_tombstones(a0), Vec<quorate_protocols::wire::Signed<quorate_protocols::round::messages::AbortCertificate>>); }
    fn live_attempt(a0: &This) { is!(<This>::live_attempt(a0), Option<(&quorate_protocols::wire::Verified<quorate_protocols::round::messages::RoundOpen>, quorate_crypto::sum::Label)>); }
    fn manifest(a0: &This) { is!(<This>::manifest(a0), &quorate_protocols::job::Manifest); }
    fn open_round(a0: &This) { is!(<This>::open_round(a0), Option<&quorate_protocols::wire::Verified<quorate_protocols::round::messages::RoundOpen>>); }
    fn outcome(a0: &This) { is!(<This>::outcome(a0), Option<&quorate_protocols::job::Outcome>); }
    fn package(a0: &This) { is!(<This>::package(a0), Option<quorate_protocols::job::JobPackage>); }
    fn requests(a0: &This) { is!(<This>::requests(a0), Vec<quorate_protocols::round::aggregator::AggregatorOutput>); }
    fn result_count(a0: &This) { is!(<This>::result_count(a0), u32); }
    fn results(a0: &This) { is!(<This>::results(a0), &[quorate_protocols::wire::Verified<quorate_protocols::round::messages::ResultRecord>]); }
    fn share_ask(a0: &This) { is!(<This>::share_ask(a0), Option<quorate_protocols::round::messages::ShareAsk>); }
    fn shown_of_masks(a0: &This) { is!(<This>::shown_of_masks(a0), Option<(&'static str, (u16, usize))>); }
    fn state_name(a0: &This) { is!(<This>::state_name(a0), &'static str); }
    fn status(a0: &This) { is!(<This>::status(a0), quorate_protocols::round::aggregator::RoundStatus); }
    fn waiting_changes(a0: &This) { is!(<This>::waiting_changes(a0), &[quorate_protocols::ids::Name]); }
    fn wants_share(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::wants_share(a0, a1), bool); }
};
const _: () = { use quorate_protocols::round::aggregator::AggregatorOutput as This;
    fn alias(value: &(quorate_protocols::machine::Output<quorate_protocols::round::messages::Message, quorate_protocols::round::aggregator::OpenSum>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::round::aggregator::Holding as This;
    fn shape(value: &This) { match value { This { key, key_calls, key_waits_for, asked, held, passed_over } => { is!(key, &Option<quorate_crypto::merkle::Hash>); is!(key_calls, &u16); is!(key_waits_for, &Vec<quorate_protocols::ids::Name>); is!(asked, &Vec<quorate_protocols::ids::Name>); is!(held, &Vec<quorate_protocols::ids::Name>); is!(passed_over, &Vec<quorate_protocols::ids::Name>); } } }
};
const _: () = { use quorate_protocols::round::aggregator::OpenSum as This;
    fn shape(value: &This) { match value { This { round, label, ciphertexts, keys, partials, earlier } => { is!(round, &u32); is!(label, &quorate_crypto::sum::Label); is!(ciphertexts, &Vec<(quorate_protocols::ids::Name, quorate_protocols::round::messages::BlobRef)>); is!(keys, &Vec<(quorate_protocols::ids::Name, quorate_protocols::round::messages::BlobRef)>); is!(partials, &Vec<(quorate_protocols::ids::Name, quorate_protocols::round::messages::BlobRef)>); is!(earlier, &Option<quorate_protocols::wire::Signed<quorate_protocols::round::messages::ResultRecord>>); } } }
};
const _: () = { use quorate_protocols::round::aggregator::OpenedSumRef as This;
    fn shape(value: &This) { match value { This { sum, state } => { is!(sum, &quorate_protocols::round::messages::BlobRef); is!(state, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::round::aggregator::RoundStatus as This;
    fn shape(value: &This) { match value { This { phase, round, attempt, opened, rounds, joined, submitted, left, holding, outcome } => { is!(phase, &String); is!(round, &u32); is!(attempt, &u16); is!(opened, &u32); is!(rounds, &u32); is!(joined, &Vec<quorate_protocols::ids::Name>); is!(submitted, &Vec<quorate_protocols::ids::Name>); is!(left, &Vec<(quorate_protocols::ids::Name, quorate_protocols::rejection::Code)>); is!(holding, &quorate_protocols::round::aggregator::Holding); is!(outcome, &Option<quorate_protocols::job::Outcome>); } } }
};
const _: () = { use quorate_protocols::round::authority::AuthorityEvent as This;
    fn shape(value: &This) { match value { This::Message { 0: f0 } => { is!(f0, &Box<quorate_protocols::round::messages::Message>); } This::Posted { call, step, bytes } => { is!(call, &quorate_crypto::merkle::Hash); is!(step, &u16); is!(bytes, &Vec<u8>); } This::KeyReady { label, key } => { is!(label, &quorate_crypto::sum::Label); is!(key, &quorate_protocols::round::messages::BlobRef); } } }
};
const _: () = { use quorate_protocols::round::authority::AuthorityJob as This;
    fn approval(a0: &This) { is!(<This>::approval(a0), &quorate_protocols::wire::Verified<quorate_protocols::job::Approval>); }
    fn func_key(a0: &This, a1: &quorate_crypto::sum::Label) { is!(<This>::func_key(a0, a1), Option<&quorate_protocols::round::messages::FuncKey>); }
    fn handle(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: &dyn quorate_protocols::round::authority::Directory, a3: quorate_protocols::round::authority::AuthorityEvent) { is!(<This>::handle(a0, a1, a2, a3), Result<(This, Vec<quorate_protocols::round::authority::AuthorityOutput>), quorate_protocols::machine::Bug>); }
    fn job_key(a0: &This) { is!(<This>::job_key(a0), Option<&quorate_protocols::round::keying::JobKey>); }
    fn manifest(a0: &This) { is!(<This>::manifest(a0), &quorate_protocols::job::Manifest); }
    fn promised_round(a0: &This) { is!(<This>::promised_round(a0), Option<u32>); }
    fn register(a0: &quorate_protocols::machine::Context<'_>, a1: &quorate_protocols::ids::Name, a2: u32, a3: &quorate_protocols::job::AcceptanceMinimums, a4: quorate_protocols::job::Manifest) { is!(<This>::register(a0, a1, a2, a3, a4), Result<(This, Vec<quorate_protocols::round::authority::AuthorityOutput>), quorate_protocols::rejection::Rejection>); }
    fn released_round(a0: &This) { is!(<This>::released_round(a0), Option<u32>); }
    fn state_name(a0: &This) { is!(<This>::state_name(a0), &'static str); }
};
const _: () = { use quorate_protocols::round::authority::AuthorityOutput as This;
    fn alias(value: &(quorate_protocols::machine::Output<quorate_protocols::round::messages::Message, quorate_protocols::round::authority::AuthorityWork>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::round::authority::AuthorityWork as This;
    fn shape(value: &This) { match value { This::Key { 0: f0 } => { is!(f0, &quorate_protocols::round::authority::ComputeKey); } This::Post { 0: f0 } => { is!(f0, &quorate_protocols::round::keying::PostWork); } } }
};
const _: () = { use quorate_protocols::round::authority::CLOCK_SKEW_MS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::round::authority::ComputeKey as This;
    fn shape(value: &This) { match value { This { round, label, members } => { is!(round, &u32); is!(label, &quorate_crypto::sum::Label); is!(members, &Vec<quorate_protocols::round::authority::KeyMember>); } } }
    fn shape_(a0: &This, a1: &quorate_protocols::job::Manifest) { is!(<This>::shape(a0, a1), Result<quorate_crypto::sum::SumShape, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::round::authority::Directory as This;
    fn companions<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::companions(a0), Option<&quorate_protocols::policy::companions::CompanionHistory>); }
    fn enrolled<Implementor: This>(a0: &Implementor, a1: &quorate_protocols::ids::Name) { is!(<Implementor as This>::enrolled(a0, a1), Option<quorate_protocols::job::RosterEntry>); }
    fn first_epoch<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::first_epoch(a0), u32); }
    fn organisation<Implementor: This>(a0: &Implementor, a1: &quorate_protocols::ids::Name) { is!(<Implementor as This>::organisation(a0, a1), quorate_protocols::ids::Name); }
};
const _: () = { use quorate_protocols::round::authority::KeyMember as This;
    fn shape(value: &This) { match value { This { party, epoch, exchange, nonce, ciphertext } => { is!(party, &quorate_protocols::ids::Name); is!(epoch, &u32); is!(exchange, &quorate_crypto::keys::ExchangeKey); is!(nonce, &quorate_crypto::sum::Nonce); is!(ciphertext, &quorate_protocols::round::messages::BlobRef); } } }
};
const _: () = { use quorate_protocols::round::bound::AnsweredProof as This;
    fn shape(value: &This) { match value { This { proof, answers } => { is!(proof, &quorate_protocols::round::bound::BoundProof); is!(answers, &Vec<quorate_protocols::wire::Signed<quorate_protocols::round::bound::BoundAnswer>>); } } }
};
const _: () = { use quorate_protocols::round::bound::BoundAnswer as This;
    fn shape(value: &This) { match value { This { claim, share } => { is!(claim, &quorate_crypto::merkle::Hash); is!(share, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::round::bound::BoundClaim as This;
    fn shape(value: &This) { match value { This { header, round, entry, coin, tags, digests } => { is!(header, &quorate_crypto::merkle::Hash); is!(round, &u32); is!(entry, &quorate_protocols::job::RosterEntry); is!(coin, &quorate_crypto::merkle::Hash); is!(tags, &Vec<quorate_crypto::merkle::Hash>); is!(digests, &quorate_crypto::bound::ProofDigests); } } }
};
const _: () = { use quorate_protocols::round::bound::BoundProof as This;
    fn check(a0: &This, a1: &quorate_protocols::job::Manifest, a2: &quorate_crypto::keys::Identity, a3: (u32, &quorate_protocols::job::RosterEntry)) { is!(<This>::check(a0, a1, a2, a3), Result<(), quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This { query, share } => { is!(query, &quorate_protocols::round::bound::BoundQuery); is!(share, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::round::bound::BoundProver as This;
    fn new(a0: &quorate_protocols::job::Manifest, a1: (&quorate_crypto::keys::Identity, &quorate_protocols::job::RosterEntry), a2: (u32, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>), a3: quorate_crypto::merkle::Hash) { is!(<This>::new(a0, a1, a2, a3), Result<This, quorate_protocols::rejection::Rejection>); }
    fn prove(a0: This, a1: &quorate_crypto::keys::Identity, a2: &quorate_crypto::bound::VectorSketch) { is!(<This>::prove(a0, a1, a2), Result<(quorate_protocols::round::bound::BoundProof, quorate_protocols::round::bound::ExpectedAnswers), quorate_protocols::rejection::Rejection>); }
    fn sketcher(a0: &This, a1: &quorate_protocols::job::Manifest, a2: &quorate_protocols::model::ModelState) { is!(<This>::sketcher(a0, a1, a2), quorate_crypto::bound::Sketcher); }
};
const _: () = { use quorate_protocols::round::bound::BoundQuery as This;
    fn answer(a0: &This, a1: &quorate_protocols::job::Manifest, a2: (&quorate_protocols::ids::Name, &quorate_crypto::keys::Identity), a3: &dyn quorate_protocols::round::authority::Directory) { is!(<This>::answer(a0, a1, a2, a3), Result<quorate_protocols::wire::Signed<quorate_protocols::round::bound::BoundAnswer>, quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This { header, claim } => { is!(header, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>); is!(claim, &quorate_protocols::wire::Signed<quorate_protocols::round::bound::BoundClaim>); } } }
};
const _: () = { use quorate_protocols::round::bound::BoundRequest as This;
    fn shape(value: &This) { match value { This::Commit { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>); } This::Prove { 0: f0 } => { is!(f0, &Box<quorate_protocols::round::bound::BoundProof>); } } }
};
const _: () = { use quorate_protocols::round::bound::BoundVerifier as This;
    fn decide(a0: &This, a1: &quorate_crypto::bound::VectorSketch) { is!(<This>::decide(a0, a1), Result<(), quorate_protocols::rejection::Rejection>); }
    fn new(a0: &quorate_protocols::job::Manifest, a1: &quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>, a2: quorate_protocols::round::bound::AnsweredProof) { is!(<This>::new(a0, a1, a2), Result<This, quorate_protocols::rejection::Rejection>); }
    fn sketcher(a0: &This, a1: &quorate_protocols::job::Manifest, a2: &quorate_protocols::model::ModelState) { is!(<This>::sketcher(a0, a1, a2), quorate_crypto::bound::Sketcher); }
};
const _: () = { use quorate_protocols::round::bound::ExpectedAnswers as This;
    fn check(a0: &This, a1: &quorate_protocols::job::Manifest, a2: &[quorate_protocols::wire::Signed<quorate_protocols::round::bound::BoundAnswer>]) { is!(<This>::check(a0, a1, a2), Result<(), quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::round::bound::draw_coin as This;
    fn draw_coin(a0: &quorate_crypto::keys::Identity, a1: &quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>) { is!(This(a0, a1), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::round::bound::read_answer as This;
    fn read_answer(a0: &quorate_protocols::job::AuthorityKey, a1: &quorate_crypto::merkle::Hash, a2: &quorate_protocols::wire::Signed<quorate_protocols::round::bound::BoundAnswer>) { is!(This(a0, a1, a2), Result<Vec<u8>, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::round::keying::JobKey as This;
    fn holder(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::holder(a0, a1), Option<u32>); }
    fn id(a0: &This) { is!(<This>::id(a0), quorate_crypto::merkle::Hash); }
    fn keying(a0: &This) { is!(<This>::keying(a0), &quorate_protocols::round::keying::Keying); }
    fn only_members_answer(a0: &This) { is!(<This>::only_members_answer(a0), bool); }
    fn public(a0: &This) { is!(<This>::public(a0), &[u8]); }
    fn read(a0: &quorate_protocols::job::Manifest, a1: &quorate_protocols::round::messages::KeyTranscript) { is!(<This>::read(a0, a1), Result<This, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::round::keying::Keying as This;
    fn call(a0: &This) { is!(<This>::call(a0), &quorate_protocols::wire::Verified<quorate_protocols::round::messages::KeyCall>); }
    fn check(a0: &This, a1: &quorate_protocols::job::Manifest) { is!(<This>::check(a0, a1), Result<(), quorate_protocols::rejection::Rejection>); }
    fn check_before(a0: &This, a1: &quorate_protocols::job::Manifest, a2: u16) { is!(<This>::check_before(a0, a1, a2), Result<(), quorate_protocols::rejection::Rejection>); }
    fn complete(a0: This, a1: &quorate_protocols::job::Manifest) { is!(<This>::complete(a0, a1), Result<quorate_protocols::round::keying::JobKey, quorate_protocols::rejection::Rejection>); }
    fn complete_steps(a0: &This, a1: &(impl quorate_crypto::threshold::KeyMaking + ?Sized)) { is!(<This>::complete_steps(a0, a1), quorate_protocols::round::messages::KeyTranscript); }
    fn holders(a0: &This) { is!(<This>::holders(a0), &[quorate_protocols::job::RosterEntry]); }
    fn missing(a0: &This, a1: &quorate_protocols::job::Manifest, a2: &(impl quorate_crypto::threshold::KeyMaking + ?Sized)) { is!(<This>::missing(a0, a1, a2), Vec<quorate_protocols::rejection::Culprit>); }
    fn new(a0: &quorate_protocols::job::Manifest, a1: &quorate_protocols::wire::Signed<quorate_protocols::round::messages::KeyCall>) { is!(<This>::new(a0, a1), Result<This, quorate_protocols::rejection::Rejection>); }
    fn number(a0: &This, a1: &quorate_protocols::job::Manifest, a2: &quorate_protocols::ids::Name) { is!(<This>::number(a0, a1, a2), Option<u32>); }
    fn only_members_answer(a0: &This) { is!(<This>::only_members_answer(a0), bool); }
    fn open_step(a0: &This, a1: &quorate_protocols::job::Manifest, a2: &(impl quorate_crypto::threshold::KeyMaking + ?Sized)) { is!(<This>::open_step(a0, a1, a2), Option<(u16, Vec<u32>)>); }
    fn push(a0: &mut This, a1: &quorate_protocols::job::Manifest, a2: &quorate_protocols::wire::Signed<quorate_protocols::round::messages::KeyPosted>) { is!(<This>::push(a0, a1, a2), Result<bool, quorate_protocols::rejection::Rejection>); }
    fn read(a0: &quorate_protocols::job::Manifest, a1: &quorate_protocols::round::messages::KeyTranscript) { is!(<This>::read(a0, a1), Result<This, quorate_protocols::rejection::Rejection>); }
    fn seen(a0: &This, a1: u16) { is!(<This>::seen(a0, a1), quorate_crypto::merkle::Hash); }
    fn transcript(a0: &This) { is!(<This>::transcript(a0), quorate_protocols::round::messages::KeyTranscript); }
    fn waits_for(a0: &This, a1: &(impl quorate_crypto::threshold::KeyMaking + ?Sized)) { is!(<This>::waits_for(a0, a1), Option<(u16, Vec<u32>)>); }
    fn with_setup<T>(a0: &This, a1: &quorate_protocols::job::Manifest, a2: impl FnOnce(&quorate_crypto::threshold::KeySetup<'_>, &[quorate_crypto::threshold::KeyPost]) -> T) { is!(<This>::with_setup::<T>(a0, a1, a2), T); }
};
const _: () = { use quorate_protocols::round::keying::PostWork as This;
    fn shape(value: &This) { match value { This { transcript, number, step } => { is!(transcript, &quorate_protocols::round::messages::KeyTranscript); is!(number, &u32); is!(step, &u16); } } }
};
const _: () = { use quorate_protocols::round::messages::AbortCertificate as This;
    fn shape(value: &This) { match value { This { authority, manifest, round, attempt } => { is!(authority, &quorate_protocols::ids::Name); is!(manifest, &quorate_crypto::merkle::Hash); is!(round, &u32); is!(attempt, &u16); } } }
};
const _: () = { use quorate_protocols::round::messages::AbortRequest as This;
    fn shape(value: &This) { match value { This { manifest, round, attempt } => { is!(manifest, &quorate_crypto::merkle::Hash); is!(round, &u32); is!(attempt, &u16); } } }
};
const _: () = { use quorate_protocols::round::messages::AlreadySummed as This;
    fn shape(value: &This) { match value { This { label, party, record } => { is!(label, &quorate_crypto::sum::Label); is!(party, &quorate_protocols::ids::Name); is!(record, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::ResultRecord>); } } }
};
const _: () = { use quorate_protocols::round::messages::BlobRef as This;
    fn shape(value: &This) { match value { This { len, root } => { is!(len, &u64); is!(root, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::round::messages::Freeze as This;
    fn shape(value: &This) { match value { This { open, members, log_proof } => { is!(open, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::RoundOpen>); is!(members, &Vec<quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>>); is!(log_proof, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::round::messages::FuncKey as This;
    fn shape(value: &This) { match value { This { authority, label, request, key } => { is!(authority, &quorate_protocols::ids::Name); is!(label, &quorate_crypto::sum::Label); is!(request, &quorate_crypto::merkle::Hash); is!(key, &quorate_protocols::round::messages::BlobRef); } } }
};
const _: () = { use quorate_protocols::round::messages::Join as This;
    fn shape(value: &This) { match value { This { manifest, entry, certificates } => { is!(manifest, &quorate_crypto::merkle::Hash); is!(entry, &quorate_protocols::job::RosterEntry); is!(certificates, &Vec<quorate_protocols::wire::Signed<quorate_protocols::enrol::Enrolled>>); } } }
    fn signed(a0: This, a1: &quorate_crypto::keys::Identity) { is!(<This>::signed(a0, a1), quorate_protocols::round::messages::Message); }
};
const _: () = { use quorate_protocols::round::messages::KeyCall as This;
    fn shape(value: &This) { match value { This { manifest, number, holders, network } => { is!(manifest, &quorate_crypto::merkle::Hash); is!(number, &u16); is!(holders, &Vec<quorate_protocols::job::RosterEntry>); is!(network, &Option<quorate_protocols::job::RosterEntry>); } } }
};
const _: () = { use quorate_protocols::round::messages::KeyPosted as This;
    fn shape(value: &This) { match value { This { call, from, seen, post } => { is!(call, &quorate_crypto::merkle::Hash); is!(from, &quorate_protocols::ids::Name); is!(seen, &quorate_crypto::merkle::Hash); is!(post, &quorate_crypto::threshold::KeyPost); } } }
};
const _: () = { use quorate_protocols::round::messages::KeyRequest as This;
    fn shape(value: &This) { match value { This { manifest, label, promises } => { is!(manifest, &quorate_crypto::merkle::Hash); is!(label, &quorate_crypto::sum::Label); is!(promises, &Vec<quorate_protocols::wire::Signed<quorate_protocols::round::messages::PrepareVote>>); } } }
};
const _: () = { use quorate_protocols::round::messages::KeyTranscript as This;
    fn shape(value: &This) { match value { This { call, posts } => { is!(call, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::KeyCall>); is!(posts, &Vec<quorate_protocols::wire::Signed<quorate_protocols::round::messages::KeyPosted>>); } } }
};
const _: () = { use quorate_protocols::round::messages::Leave as This;
    fn check(a0: &quorate_protocols::wire::Signed<This>, a1: &quorate_protocols::job::Manifest) { is!(<This>::check(a0, a1), Result<This, quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This { manifest, entry, certificates, code, at_ms } => { is!(manifest, &quorate_crypto::merkle::Hash); is!(entry, &quorate_protocols::job::RosterEntry); is!(certificates, &Vec<quorate_protocols::wire::Signed<quorate_protocols::enrol::Enrolled>>); is!(code, &quorate_protocols::rejection::Code); is!(at_ms, &u64); } } }
    fn signed(a0: This, a1: &quorate_crypto::keys::Identity) { is!(<This>::signed(a0, a1), quorate_protocols::round::messages::Message); }
};
const _: () = { use quorate_protocols::round::messages::Message as This;
    fn from_wire(a0: &[u8]) { is!(<This>::from_wire(a0), Result<This, quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This::Register { 0: f0 } => { is!(f0, &Box<quorate_protocols::job::Manifest>); } This::Approval { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::job::Approval>); } This::Join { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::Join>); } This::RoundOpen { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::RoundOpen>); } This::Submit { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::SubmitHeader>); } This::Receipt { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::Receipt>); } This::PromiseRequest { 0: f0 } => { is!(f0, &quorate_protocols::round::messages::PrepareRequest); } This::Promise { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::PrepareVote>); } This::KeyRequest { 0: f0 } => { is!(f0, &quorate_protocols::round::messages::KeyRequest); } This::FuncKey { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::FuncKey>); } This::TombstoneRequest { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::AbortRequest>); } This::Tombstone { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::AbortCertificate>); } This::Result { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::ResultRecord>); } This::Refused { 0: f0 } => { is!(f0, &quorate_protocols::rejection::Rejection); } This::KeyAsk { 0: f0 } => { is!(f0, &Box<quorate_protocols::round::messages::KeyTranscript>); } This::KeyPost { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::KeyPosted>); } This::Partial { 0: f0, 1: f1 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::Partial>); is!(f1, &Vec<u8>); } This::ShareRefused { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::ShareRefused>); } This::Vertical { 0: f0 } => { is!(f0, &quorate_protocols::fedv::messages::VerticalMessage); } This::Payments { 0: f0 } => { is!(f0, &quorate_protocols::pv4fad::relay::PaymentsMessage); } This::Leave { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::Leave>); } This::Summed { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::AlreadySummed>); } } }
    fn to_wire(a0: &This) { is!(<This>::to_wire(a0), Vec<u8>); }
};
const _: () = { use quorate_protocols::round::messages::Partial as This;
    fn shape(value: &This) { match value { This { holder, label, request, partial } => { is!(holder, &quorate_protocols::ids::Name); is!(label, &quorate_crypto::sum::Label); is!(request, &quorate_crypto::merkle::Hash); is!(partial, &quorate_protocols::round::messages::BlobRef); } } }
};
const _: () = { use quorate_protocols::round::messages::PrepareRequest as This;
    fn shape(value: &This) { match value { This { freeze, y } => { is!(freeze, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::Freeze>); is!(y, &Vec<u8>); } } }
};
const _: () = { use quorate_protocols::round::messages::PrepareVote as This;
    fn shape(value: &This) { match value { This { authority, manifest, round, attempt, label, freeze, y } => { is!(authority, &quorate_protocols::ids::Name); is!(manifest, &quorate_crypto::merkle::Hash); is!(round, &u32); is!(attempt, &u16); is!(label, &quorate_crypto::sum::Label); is!(freeze, &quorate_crypto::merkle::Hash); is!(y, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::round::messages::Receipt as This;
    fn shape(value: &This) { match value { This { label, party, header } => { is!(label, &quorate_crypto::sum::Label); is!(party, &quorate_protocols::ids::Name); is!(header, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::round::messages::ResultRecord as This;
    fn shape(value: &This) { match value { This { manifest, label, round, attempt, previous, freeze, members, sum } => { is!(manifest, &quorate_crypto::merkle::Hash); is!(label, &quorate_crypto::sum::Label); is!(round, &u32); is!(attempt, &u16); is!(previous, &quorate_crypto::merkle::Hash); is!(freeze, &quorate_crypto::merkle::Hash); is!(members, &Vec<quorate_protocols::ids::Name>); is!(sum, &quorate_protocols::round::messages::BlobRef); } } }
};
const _: () = { use quorate_protocols::round::messages::RoundFields as This;
    fn label(a0: &This, a1: &quorate_protocols::job::Manifest) { is!(<This>::label(a0, a1), quorate_crypto::sum::Label); }
    fn shape(value: &This) { match value { This { manifest, round, attempt, purpose, roster_root, previous_result, model, dim, payload_type, key } => { is!(manifest, &quorate_crypto::merkle::Hash); is!(round, &u32); is!(attempt, &u16); is!(purpose, &quorate_protocols::workload::Purpose); is!(roster_root, &quorate_crypto::merkle::Hash); is!(previous_result, &quorate_crypto::merkle::Hash); is!(model, &quorate_crypto::merkle::Hash); is!(dim, &u64); is!(payload_type, &u16); is!(key, &quorate_crypto::merkle::Hash); } } }
};
const _: () = { use quorate_protocols::round::messages::RoundOpen as This;
    fn shape(value: &This) { match value { This { fields, roster, deadline_ms, tombstones } => { is!(fields, &quorate_protocols::round::messages::RoundFields); is!(roster, &Vec<quorate_protocols::job::RosterEntry>); is!(deadline_ms, &u64); is!(tombstones, &Vec<quorate_protocols::wire::Signed<quorate_protocols::round::messages::AbortCertificate>>); } } }
};
const _: () = { use quorate_protocols::round::messages::SUBMIT_HEADER_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::round::messages::ShareAsk as This;
    fn shape(value: &This) { match value { This { freeze, promises, asked } => { is!(freeze, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::Freeze>); is!(promises, &Vec<quorate_protocols::wire::Signed<quorate_protocols::round::messages::PrepareVote>>); is!(asked, &Vec<quorate_protocols::ids::Name>); } } }
};
const _: () = { use quorate_protocols::round::messages::ShareRefused as This;
    fn shape(value: &This) { match value { This { holder, label, refusal } => { is!(holder, &quorate_protocols::ids::Name); is!(label, &quorate_crypto::sum::Label); is!(refusal, &quorate_protocols::rejection::Rejection); } } }
};
const _: () = { use quorate_protocols::round::messages::SubmitHeader as This;
    fn shape(value: &This) { match value { This { scheme, manifest, label, party, epoch, nonce, ciphertext } => { is!(scheme, &u16); is!(manifest, &quorate_crypto::merkle::Hash); is!(label, &quorate_crypto::sum::Label); is!(party, &quorate_protocols::ids::Name); is!(epoch, &u32); is!(nonce, &quorate_crypto::sum::Nonce); is!(ciphertext, &quorate_protocols::round::messages::BlobRef); } } }
};
const _: () = { use quorate_protocols::round::messages::WIRE_VERSION as This;
    fn constant() { is!(&This, &u8); }
};
const _: () = { use quorate_protocols::round::messages::reply_binding as This;
    fn reply_binding(a0: &quorate_crypto::sum::Label, a1: &quorate_protocols::ids::Name, a2: &quorate_crypto::sum::Nonce) { is!(This(a0, a1, a2), quorate_crypto::threshold::ReplyBinding); }
};
const _: () = { use quorate_protocols::round::messages::request_hash as This;
    fn request_hash(a0: &quorate_crypto::sum::Label, a1: &quorate_crypto::merkle::Hash, a2: &quorate_crypto::merkle::Hash) { is!(This(a0, a1, a2), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::round::messages::y_hash as This;
    fn y_hash(a0: &[u8]) { is!(This(a0), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::round::model_field as This;
    fn model_field(a0: quorate_protocols::workload::Purpose, a1: quorate_crypto::merkle::Hash, a2: quorate_crypto::merkle::Hash) { is!(This(a0, a1, a2), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::round::never_opened as This;
    fn never_opened(a0: &quorate_protocols::job::Manifest, a1: (u32, u16), a2: &[quorate_protocols::wire::Signed<quorate_protocols::round::messages::AbortCertificate>]) { is!(This(a0, a1, a2), bool); }
};
const _: () = { use quorate_protocols::round::party::PartyJob as This;
    fn counts_with(a0: &This) { is!(<This>::counts_with(a0), Option<(quorate_protocols::round::messages::RoundFields, &[quorate_protocols::job::RosterEntry])>); }
    fn earlier(a0: &This) { is!(<This>::earlier(a0), Option<&quorate_protocols::round::messages::ResultRecord>); }
    fn entered(a0: &This) { is!(<This>::entered(a0), Option<quorate_crypto::sum::Label>); }
    fn handle(a0: This, a1: &mut quorate_protocols::machine::Context<'_>, a2: quorate_protocols::round::party::RoundPartyEvent) { is!(<This>::handle(a0, a1, a2), Result<(This, Vec<quorate_protocols::round::party::PartyOutput>), quorate_protocols::machine::Bug>); }
    fn has_opened_sum(a0: &This) { is!(<This>::has_opened_sum(a0), bool); }
    fn holder_state_name(a0: &This) { is!(<This>::holder_state_name(a0), Option<&'static str>); }
    fn job_key(a0: &This) { is!(<This>::job_key(a0), Option<&quorate_protocols::round::keying::JobKey>); }
    fn join(a0: quorate_protocols::job::RosterEntry, a1: &quorate_protocols::job::AcceptanceMinimums, a2: &quorate_protocols::job::JobPackage, a3: quorate_crypto::merkle::Hash) { is!(<This>::join(a0, a1, a2, a3), Result<This, quorate_protocols::rejection::Rejection>); }
    fn join_message(a0: &This, a1: &quorate_protocols::machine::Context<'_>, a2: Vec<quorate_protocols::wire::Signed<quorate_protocols::enrol::Enrolled>>) { is!(<This>::join_message(a0, a1, a2), quorate_protocols::round::messages::Message); }
    fn manifest(a0: &This) { is!(<This>::manifest(a0), &quorate_protocols::job::Manifest); }
    fn me(a0: &This) { is!(<This>::me(a0), &quorate_protocols::job::RosterEntry); }
    fn name(a0: &This) { is!(<This>::name(a0), &quorate_protocols::ids::Name); }
    fn next_round(a0: &This) { is!(<This>::next_round(a0), u32); }
    fn plaintext(a0: &This) { is!(<This>::plaintext(a0), Option<quorate_protocols::round::messages::BlobRef>); }
    fn requests(a0: &This) { is!(<This>::requests(a0), Vec<quorate_protocols::round::party::PartyOutput>); }
    fn result_hash(a0: &This) { is!(<This>::result_hash(a0), quorate_crypto::merkle::Hash); }
    fn state(a0: &This) { is!(<This>::state(a0), quorate_crypto::merkle::Hash); }
    fn state_name(a0: &This) { is!(<This>::state_name(a0), &'static str); }
    fn takes_over(a0: &This) { is!(<This>::takes_over(a0), bool); }
    fn undecided(a0: &This) { is!(<This>::undecided(a0), Option<(u32, u16)>); }
};
const _: () = { use quorate_protocols::round::party::PartyOutput as This;
    fn alias(value: &(quorate_protocols::machine::Output<quorate_protocols::round::messages::Message, quorate_protocols::round::party::PartyWork>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::round::party::PartyWork as This;
    fn shape(value: &This) { match value { This::Train { round, state } => { is!(round, &u32); is!(state, &quorate_crypto::merkle::Hash); } This::Seal { round, label, nonce, plaintext } => { is!(round, &u32); is!(label, &quorate_crypto::sum::Label); is!(nonce, &quorate_crypto::sum::Nonce); is!(plaintext, &quorate_protocols::round::messages::BlobRef); } This::Post { 0: f0 } => { is!(f0, &quorate_protocols::round::keying::PostWork); } This::Share { round, label, members } => { is!(round, &u32); is!(label, &quorate_crypto::sum::Label); is!(members, &Vec<quorate_protocols::round::authority::KeyMember>); } } }
};
const _: () = { use quorate_protocols::round::party::RoundPartyEvent as This;
    fn shape(value: &This) { match value { This::Open { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::RoundOpen>); } This::Trained { round, plaintext } => { is!(round, &u32); is!(plaintext, &quorate_protocols::round::messages::BlobRef); } This::Summed { round, record } => { is!(round, &u32); is!(record, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::ResultRecord>); } This::Retrain { round } => { is!(round, &u32); } This::Sealed { label, ciphertext } => { is!(label, &quorate_crypto::sum::Label); is!(ciphertext, &quorate_protocols::round::messages::BlobRef); } This::SealedWith { label, ciphertext, extension } => { is!(label, &quorate_crypto::sum::Label); is!(ciphertext, &quorate_protocols::round::messages::BlobRef); is!(extension, &quorate_protocols::wire::submission::SubmitExtension); } This::Receipt { 0: f0 } => { is!(f0, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::Receipt>); } This::Result { record, state } => { is!(record, &quorate_protocols::wire::Signed<quorate_protocols::round::messages::ResultRecord>); is!(state, &quorate_crypto::merkle::Hash); } This::Key { 0: f0 } => { is!(f0, &quorate_protocols::round::messages::KeyTranscript); } This::Posted { call, step, bytes } => { is!(call, &quorate_crypto::merkle::Hash); is!(step, &u16); is!(bytes, &Vec<u8>); } This::Share { 0: f0 } => { is!(f0, &quorate_protocols::round::messages::ShareAsk); } This::Shared { label, outcome } => { is!(label, &quorate_crypto::sum::Label); is!(outcome, &Result<quorate_protocols::round::messages::BlobRef, quorate_protocols::rejection::Rejection>); } This::ShareTaken { label } => { is!(label, &quorate_crypto::sum::Label); } This::Rotated { 0: f0 } => { is!(f0, &quorate_protocols::job::RosterEntry); } } }
};
const _: () = { use quorate_protocols::security_properties::Guarantee as This;
    fn shape(value: &This) { match value { This { role, learns } => { is!(role, &&'static str); is!(learns, &&'static str); } } }
};
const _: () = { use quorate_protocols::security_properties::SecurityProperties as This;
    fn shape(value: &This) { match value { This { protocol, phase, guarantees, utility, leakage, assumptions } => { is!(protocol, &&'static str); is!(phase, &&'static str); is!(guarantees, &&'static [quorate_protocols::security_properties::Guarantee]); is!(utility, &&'static str); is!(leakage, &&'static str); is!(assumptions, &&'static [&'static str]); } } }
};
const _: () = { use quorate_protocols::stored::OPENED_MODEL as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_protocols::stored::RESULT as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_protocols::stored::Record as This;
    fn opened_model(a0: quorate_protocols::workload::Purpose, a1: &quorate_crypto::merkle::Hash) { is!(<This>::opened_model(a0, a1), This); }
    fn result(a0: &quorate_protocols::wire::Verified<quorate_protocols::round::messages::ResultRecord>) { is!(<This>::result(a0), This); }
    fn result_key(a0: u32) { is!(<This>::result_key(a0), String); }
    fn shape(value: &This) { match value { This { kind, key, value } => { is!(kind, &&'static str); is!(key, &String); is!(value, &Vec<u8>); } } }
    fn submitted(a0: &quorate_crypto::merkle::Hash) { is!(<This>::submitted(a0), This); }
};
const _: () = { use quorate_protocols::stored::SUBMITTED as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_protocols::stored::Stored as This;
    fn SINCE_1<Implementor: This>() { is!(<Implementor as This>::SINCE_1, usize); }
    fn SINCE_3<Implementor: This>() { is!(<Implementor as This>::SINCE_3, usize); }
    fn SINCE_5<Implementor: This>() { is!(<Implementor as This>::SINCE_5, usize); }
    fn archive<Implementor: This>(a0: &mut Implementor) { is!(<Implementor as This>::archive(a0), Vec<quorate_protocols::stored::Record>); }
    fn describe_step<Implementor: This>(a0: &Implementor, a1: quorate_protocols::tlog::entry::LoggedStep) { is!(<Implementor as This>::describe_step(a0, a1), Option<quorate_protocols::tlog::entry::LoggedStep>); }
    fn from_state<Implementor: This>(a0: &[u8]) { is!(<Implementor as This>::from_state(a0), Result<Implementor, quorate_protocols::rejection::Rejection>); }
    fn has_extensions<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::has_extensions(a0), bool); }
    fn recall<Implementor: This>(a0: &mut Implementor, a1: &quorate_protocols::stored::Record) { is!(<Implementor as This>::recall(a0, a1), ()); }
    fn to_state<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::to_state(a0), Vec<u8>); }
};
const _: () = { use quorate_protocols::text::Clean as This;
    fn shape<'a>(value: &This<'a>) { match value { This { 0: f0 } => { is!(f0, &&'a str); } } }
};
const _: () = { use quorate_protocols::text::Escaped as This;
    fn shape<'a>(value: &This<'a>) { match value { This { 0: f0 } => { is!(f0, &&'a str); } } }
};
const _: () = { use quorate_protocols::text::listed as This;
    fn listed(a0: &[quorate_protocols::ids::Name]) { is!(This(a0), String); }
};
const _: () = { use quorate_protocols::threshold::CARD as This;
    fn constant() { is!(&This, &quorate_protocols::security_properties::SecurityProperties); }
};
const _: () = { use quorate_protocols::threshold::PROTOCOL_ID as This;
    fn constant() { is!(&This, &u16); }
};
const _: () = { use quorate_protocols::tlog::checks::LogCheck as This;
    fn shape(value: &This) { match value { This::E1 {} => {} This::E2 {} => {} This::E3 {} => {} This::E4 {} => {} This::E5 {} => {} This::E6 {} => {} This::E7 {} => {} This::E8 {} => {} This::E9 {} => {} This::E10 {} => {} This::E11 {} => {} This::E14 {} => {} } }
};
const _: () = { use quorate_protocols::tlog::cosigner::AddCheckpoint as This;
    fn shape<'a>(value: &This<'a>) { match value { This { old, proof, note } => { is!(old, &u64); is!(proof, &Vec<quorate_crypto::merkle::Hash>); is!(note, &&'a quorate_protocols::tlog::note::CheckpointNote); } } }
};
const _: () = { use quorate_protocols::tlog::cosigner::CosignError as This;
    fn shape(value: &This) { match value { This::Malformed {} => {} This::UnknownLog {} => {} This::BadSignature {} => {} This::OtherSize { 0: f0 } => { is!(f0, &u64); } This::BadProof {} => {} This::Forked { 0: f0 } => { is!(f0, &Box<quorate_protocols::tlog::note::CheckpointNote>); } } }
    fn status(a0: &This) { is!(<This>::status(a0), u16); }
};
const _: () = { use quorate_protocols::tlog::cosigner::KnownLog as This;
    fn recall(a0: (&str, &str), a1: &[quorate_protocols::tlog::note::CheckpointNote], a2: Vec<quorate_crypto::keys::VerifyKey>) { is!(<This>::recall(a0, a1, a2), Option<This>); }
    fn shape(value: &This) { match value { This { keys, last } => { is!(keys, &Vec<quorate_crypto::keys::VerifyKey>); is!(last, &Option<quorate_protocols::tlog::note::LogCheckpoint>); } } }
};
const _: () = { use quorate_protocols::tlog::cosigner::MAX_KNOWN_LOGS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::tlog::cosigner::cosign as This;
    fn cosign(a0: &str, a1: impl FnOnce(&str) -> Option<quorate_protocols::tlog::cosigner::KnownLog>, a2: (&quorate_protocols::tlog::note::NoteKey, &quorate_crypto::keys::Identity), a3: u64) { is!(This(a0, a1, a2, a3), Result<(quorate_protocols::tlog::note::CheckpointNote, quorate_protocols::tlog::note::NoteKey), quorate_protocols::tlog::cosigner::CosignError>); }
};
const _: () = { use quorate_protocols::tlog::cosigner::count_needed as This;
    fn count_needed(a0: usize, a1: usize) { is!(This(a0, a1), usize); }
};
const _: () = { use quorate_protocols::tlog::entry::EntryBody as This;
    fn shape(value: &This) { match value { This::Event {} => {} This::Stated {} => {} This::Begun { 0: f0 } => { is!(f0, &quorate_protocols::tlog::entry::LogStart); } This::Step { 0: f0 } => { is!(f0, &quorate_protocols::tlog::entry::LoggedStep); } } }
};
const _: () = { use quorate_protocols::tlog::entry::EventText as This;
    fn shape<'a>(value: &This<'a>) { match value { This { at_ms, job, actor, predicate, body } => { is!(at_ms, &u64); is!(job, &&'a str); is!(actor, &&'a str); is!(predicate, &&'a str); is!(body, &&'a str); } } }
};
const _: () = { use quorate_protocols::tlog::entry::LogEntry as This;
    fn job(a0: &This) { is!(<This>::job(a0), Option<quorate_crypto::merkle::Hash>); }
    fn new(a0: &[u8], a1: quorate_protocols::tlog::entry::EventText<'_>, a2: quorate_protocols::tlog::entry::EntryBody) { is!(<This>::new(a0, a1, a2), This); }
    fn parse(a0: &[u8]) { is!(<This>::parse(a0), Option<This>); }
    fn shape(value: &This) { match value { This { at_ms, job, commitment, body } => { is!(at_ms, &u64); is!(job, &quorate_crypto::merkle::Hash); is!(commitment, &quorate_crypto::merkle::Hash); is!(body, &quorate_protocols::tlog::entry::EntryBody); } } }
    fn step(a0: &This) { is!(<This>::step(a0), Option<quorate_protocols::tlog::entry::LoggedStep>); }
    fn to_bytes(a0: &This) { is!(<This>::to_bytes(a0), Vec<u8>); }
};
const _: () = { use quorate_protocols::tlog::entry::LogStart as This;
    fn new(a0: &str, a1: Option<&str>, a2: u64) { is!(<This>::new(a0, a1, a2), This); }
    fn shape(value: &This) { match value { This { origin, previous, lost_size } => { is!(origin, &quorate_crypto::merkle::Hash); is!(previous, &quorate_crypto::merkle::Hash); is!(lost_size, &u64); } } }
};
const _: () = { use quorate_protocols::tlog::entry::LoggedStep as This;
    fn new(a0: quorate_protocols::tlog::entry::StepKind, a1: u32, a2: u16) { is!(<This>::new(a0, a1, a2), This); }
    fn rho(a0: &This) { is!(<This>::rho(a0), u64); }
    fn shape(value: &This) { match value { This { kind, round, attempt, label, freeze, value } => { is!(kind, &quorate_protocols::tlog::entry::StepKind); is!(round, &u32); is!(attempt, &u16); is!(label, &quorate_crypto::sum::Label); is!(freeze, &quorate_crypto::merkle::Hash); is!(value, &quorate_crypto::merkle::Hash); } } }
    fn with_result(a0: This, a1: &quorate_crypto::merkle::Hash) { is!(<This>::with_result(a0, a1), This); }
    fn with_rho(a0: This, a1: u64) { is!(<This>::with_rho(a0, a1), This); }
};
const _: () = { use quorate_protocols::tlog::entry::SALT_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::tlog::entry::SaltedEvent as This;
    fn opens(a0: &This, a1: &quorate_protocols::tlog::entry::LogEntry) { is!(<This>::opens(a0, a1), bool); }
    fn shape(value: &This) { match value { This { seq, salt, at_ms, job, actor, predicate, body } => { is!(seq, &u64); is!(salt, &String); is!(at_ms, &u64); is!(job, &String); is!(actor, &String); is!(predicate, &String); is!(body, &String); } } }
};
const _: () = { use quorate_protocols::tlog::entry::StepKind as This;
    fn action(a0: This) { is!(<This>::action(a0), &'static str); }
    fn of_action(a0: &str) { is!(<This>::of_action(a0), Option<This>); }
    fn shape(value: &This) { match value { This::Frozen {} => {} This::Promise {} => {} This::Release {} => {} This::Tombstone {} => {} This::Result {} => {} } }
};
const _: () = { use quorate_protocols::tlog::entry::hash_origin as This;
    fn hash_origin(a0: &str) { is!(This(a0), quorate_crypto::merkle::Hash); }
};
const _: () = { use quorate_protocols::tlog::exchange::AGGREGATOR_LOG as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_protocols::tlog::exchange::CheckpointQuery as This;
    fn shape(value: &This) { match value { This { known, round, wants_cosignatures } => { is!(known, &Vec<String>); is!(round, &Option<u32>); is!(wants_cosignatures, &bool); } } }
};
const _: () = { use quorate_protocols::tlog::exchange::LogUpdate as This;
    fn check_release(a0: &This, a1: &quorate_protocols::tlog::note::LogCheckpoint, a2: &quorate_protocols::job::Manifest, a3: &quorate_protocols::round::messages::ResultRecord) { is!(<This>::check_release(a0, a1, a2, a3), quorate_protocols::tlog::exchange::ReleaseCheck); }
    fn has_quorum(a0: &This, a1: (&quorate_protocols::tlog::note::LogCheckpoint, u64), a2: &quorate_protocols::job::Manifest, a3: &[quorate_protocols::job::RosterEntry]) { is!(<This>::has_quorum(a0, a1, a2, a3), bool); }
    fn shape(value: &This) { match value { This { request, release, cosigned } => { is!(request, &String); is!(release, &Option<quorate_protocols::tlog::exchange::ProvedRelease>); is!(cosigned, &Vec<quorate_protocols::tlog::exchange::ProvedCosignature>); } } }
};
const _: () = { use quorate_protocols::tlog::exchange::PartyCosignatures as This;
    fn shape(value: &This) { match value { This { party, epoch, verify, notes } => { is!(party, &quorate_protocols::ids::Name); is!(epoch, &u32); is!(verify, &quorate_protocols::json::Hex32); is!(notes, &Vec<String>); } } }
};
const _: () = { use quorate_protocols::tlog::exchange::ProvedCosignature as This;
    fn shape(value: &This) { match value { This { note, proof } => { is!(note, &String); is!(proof, &Vec<quorate_protocols::json::Hex32>); } } }
};
const _: () = { use quorate_protocols::tlog::exchange::ProvedRelease as This;
    fn shape(value: &This) { match value { This { proof, opening } => { is!(proof, &String); is!(opening, &String); } } }
};
const _: () = { use quorate_protocols::tlog::exchange::RelayedQuery as This;
    fn shape(value: &This) { match value { This { job, known, round, cosigned } => { is!(job, &quorate_protocols::json::Hex32); is!(known, &Vec<String>); is!(round, &Option<u32>); is!(cosigned, &Vec<String>); } } }
};
const _: () = { use quorate_protocols::tlog::exchange::ReleaseCheck as This;
    fn shape(value: &This) { match value { This::Confirmed { 0: f0 } => { is!(f0, &Vec<quorate_protocols::job::RosterEntry>); } This::OtherSet {} => {} This::Unproved {} => {} } }
};
const _: () = { use quorate_protocols::tlog::note::CheckpointNote as This;
    fn check(a0: &This, a1: &quorate_protocols::tlog::note::NoteKey) { is!(<This>::check(a0, a1), Option<bool>); }
    fn checkpoint(a0: &This) { is!(<This>::checkpoint(a0), &quorate_protocols::tlog::note::LogCheckpoint); }
    fn find_signer(a0: &This, a1: &[quorate_crypto::keys::VerifyKey]) { is!(<This>::find_signer(a0, a1), Option<quorate_protocols::tlog::note::NoteKey>); }
    fn keep_signatures(a0: &mut This, a1: &[&quorate_protocols::tlog::note::NoteKey]) { is!(<This>::keep_signatures(a0, a1), ()); }
    fn merge(a0: &mut This, a1: &This) { is!(<This>::merge(a0, a1), ()); }
    fn sign<'a>(a0: quorate_protocols::tlog::note::LogCheckpoint, a1: impl IntoIterator<Item = &'a quorate_crypto::keys::Identity>) { is!(<This>::sign(a0, a1), This); }
};
const _: () = { use quorate_protocols::tlog::note::GAP_SUFFIX as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_protocols::tlog::note::LogCheckpoint as This;
    fn parse(a0: &str) { is!(<This>::parse(a0), Result<This, quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This { origin, size, root } => { is!(origin, &String); is!(size, &u64); is!(root, &quorate_crypto::merkle::Hash); } } }
    fn tree(a0: &This) { is!(<This>::tree(a0), (u64, quorate_crypto::merkle::Hash)); }
};
const _: () = { use quorate_protocols::tlog::note::MAX_NOTE_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::tlog::note::MAX_SIGNATURES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::tlog::note::NoteKey as This;
    fn name(a0: &This) { is!(<This>::name(a0), &str); }
    fn of_log(a0: &str, a1: &quorate_crypto::keys::VerifyKey) { is!(<This>::of_log(a0, a1), This); }
    fn of_party(a0: &quorate_protocols::ids::Name, a1: &quorate_protocols::ids::Name, a2: u32, a3: &quorate_crypto::keys::VerifyKey) { is!(<This>::of_party(a0, a1, a2, a3), This); }
    fn verify_key(a0: &This) { is!(<This>::verify_key(a0), Option<quorate_crypto::keys::VerifyKey>); }
};
const _: () = { use quorate_protocols::tlog::note::has_gap as This;
    fn has_gap(a0: &str) { is!(This(a0), bool); }
};
const _: () = { use quorate_protocols::tlog::note::origin_prefix as This;
    fn origin_prefix(a0: &quorate_protocols::ids::Name, a1: &quorate_protocols::ids::Name) { is!(This(a0, a1), String); }
};
const _: () = { use quorate_protocols::tlog::note::parse_origin as This;
    fn parse_origin(a0: &str) { is!(This(a0), Option<(quorate_protocols::ids::Name, quorate_protocols::ids::Name)>); }
};
const _: () = { use quorate_protocols::tlog::policy::ConfirmedJob as This;
    fn new(a0: quorate_crypto::merkle::Hash, a1: quorate_protocols::ids::Name) { is!(<This>::new(a0, a1), This); }
    fn push(a0: &mut This, a1: &quorate_protocols::wire::Signed<quorate_protocols::round::messages::ResultRecord>) { is!(<This>::push(a0, a1), Result<(), quorate_protocols::rejection::Rejection>); }
    fn shape(value: &This) { match value { This { job, party, rounds, digest, model } => { is!(job, &quorate_crypto::merkle::Hash); is!(party, &quorate_protocols::ids::Name); is!(rounds, &u32); is!(digest, &quorate_crypto::merkle::Hash); is!(model, &Option<quorate_crypto::merkle::Hash>); } } }
};
const _: () = { use quorate_protocols::tlog::policy::LogPolicy as This;
    fn add_evidence(a0: &mut This, a1: This) { is!(<This>::add_evidence(a0, a1), ()); }
    fn has_quorum<'a>(a0: &'a This, a1: std::collections::BTreeSet<&'a str>) { is!(<This>::has_quorum(a0, a1), bool); }
    fn shape(value: &This) { match value { This { logs, cosigners, seen, jobs, .. } => { is!(logs, &Vec<quorate_protocols::tlog::note::NoteKey>); is!(cosigners, &std::collections::BTreeMap<String, quorate_protocols::tlog::note::NoteKey>); is!(seen, &Vec<quorate_protocols::tlog::note::LogCheckpoint>); is!(jobs, &Vec<quorate_protocols::tlog::policy::ConfirmedJob>); } } }
};
const _: () = { use quorate_protocols::tlog::policy::MAX_POLICY_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::tlog::policy::format_policy as This;
    fn format_policy(a0: (&[quorate_protocols::tlog::note::NoteKey], &[quorate_protocols::tlog::note::LogCheckpoint]), a1: &quorate_protocols::ids::Name, a2: (&[quorate_protocols::job::RosterEntry], u32)) { is!(This(a0, a1, a2), String); }
};
const _: () = { use quorate_protocols::tlog::receipt::EntryProof as This;
    fn is_valid(a0: &This) { is!(<This>::is_valid(a0), bool); }
    fn shape(value: &This) { match value { This { entry, index, proof, note } => { is!(entry, &Vec<u8>); is!(index, &u64); is!(proof, &Vec<quorate_crypto::merkle::Hash>); is!(note, &quorate_protocols::tlog::note::CheckpointNote); } } }
    fn to_receipt(a0: &This, a1: &quorate_crypto::keys::Identity) { is!(<This>::to_receipt(a0, a1), Vec<u8>); }
};
const _: () = { use quorate_protocols::tlog::tiles::TILE_HEIGHT as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::tlog::tiles::TILE_WIDTH as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::tlog::tiles::TilePath as This;
    fn list(a0: Option<u32>, a1: u64) { let _: &dyn Iterator<Item = This> = &<This>::list(a0, a1); }
    fn list_hashes(a0: u64) { let _: &dyn Iterator<Item = This> = &<This>::list_hashes(a0); }
    fn parse(a0: &str) { is!(<This>::parse(a0), Option<This>); }
    fn positions(a0: &This) { is!(<This>::positions(a0), core::ops::Range<u64>); }
    fn read_hashes(a0: &This, a1: &impl quorate_protocols::tlog::tree::TreeNodes) { is!(<This>::read_hashes(a0, a1), Option<Vec<u8>>); }
    fn shape(value: &This) { match value { This { level, index, width } => { is!(level, &Option<u32>); is!(index, &u64); is!(width, &u64); } } }
};
const _: () = { use quorate_protocols::tlog::tiles::decode_bundle as This;
    fn decode_bundle(a0: &[u8]) { is!(This(a0), Option<Vec<&[u8]>>); }
};
const _: () = { use quorate_protocols::tlog::tiles::encode_bundle as This;
    fn encode_bundle(a0: &[Vec<u8>]) { is!(This(a0), Option<Vec<u8>>); }
};
const _: () = { use quorate_protocols::tlog::tree::LogTree as This;
    fn push(a0: &mut This, a1: quorate_crypto::merkle::Hash) { is!(<This>::push(a0, a1), ()); }
    fn size(a0: &This) { is!(<This>::size(a0), u64); }
};
const _: () = { use quorate_protocols::tlog::tree::MAX_PROOF_HASHES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::tlog::tree::TreeNodes as This;
    fn node<Implementor: This>(a0: &Implementor, a1: u32, a2: u64) { is!(<Implementor as This>::node(a0, a1, a2), Option<quorate_crypto::merkle::Hash>); }
    fn prove_consistency<Implementor: This>(a0: &Implementor, a1: u64, a2: u64) { is!(<Implementor as This>::prove_consistency(a0, a1, a2), Option<Vec<quorate_crypto::merkle::Hash>>); }
    fn prove_inclusion<Implementor: This>(a0: &Implementor, a1: u64, a2: u64) { is!(<Implementor as This>::prove_inclusion(a0, a1, a2), Option<Vec<quorate_crypto::merkle::Hash>>); }
    fn root<Implementor: This>(a0: &Implementor, a1: u64) { is!(<Implementor as This>::root(a0, a1), Option<quorate_crypto::merkle::Hash>); }
};
const _: () = { use quorate_protocols::tlog::tree::is_consistent as This;
    fn is_consistent(a0: (u64, quorate_crypto::merkle::Hash), a1: (u64, quorate_crypto::merkle::Hash), a2: &[quorate_crypto::merkle::Hash]) { is!(This(a0, a1, a2), bool); }
};
const _: () = { use quorate_protocols::tlog::tree::is_included as This;
    fn is_included(a0: quorate_crypto::merkle::Hash, a1: u64, a2: (u64, quorate_crypto::merkle::Hash), a3: &[quorate_crypto::merkle::Hash]) { is!(This(a0, a1, a2, a3), bool); }
};
const _: () = { use quorate_protocols::tlog::verify::BankRecords as This;
    fn shape(value: &This) { match value { This { party, receipts, charges } => { is!(party, &quorate_protocols::ids::Name); is!(receipts, &std::collections::BTreeMap<quorate_crypto::merkle::Hash, std::collections::BTreeSet<(u32, u16)>>); is!(charges, &std::collections::BTreeMap<quorate_crypto::merkle::Hash, quorate_protocols::policy::JobCharges>); } } }
};
const _: () = { use quorate_protocols::tlog::verify::ClaimedModel as This;
    fn shape(value: &This) { match value { This { state, workload, code, noise, history, changed_keys } => { is!(state, &quorate_crypto::merkle::Hash); is!(workload, &quorate_protocols::workload::Workload); is!(code, &quorate_crypto::fixed::FixedPoint); is!(noise, &Option<quorate_protocols::policy::NoiseSpec>); is!(history, &Vec<(u32, u16, Vec<quorate_protocols::ids::Name>)>); is!(changed_keys, &Vec<String>); } } }
};
const _: () = { use quorate_protocols::tlog::verify::ExportedFiles as This;
    fn alias(value: &(std::collections::BTreeMap<String, Vec<u8>>)) { is!(value, &This); }
};
const _: () = { use quorate_protocols::tlog::verify::JobSummary as This;
    fn shape(value: &This) { match value { This { job, title, is_unchecked, is_continued, parties, confirmed_by, has_model, sets, other_sets, reused_rounds, reused_parties, aborted, has_noise, noise, unused_submissions } => { is!(job, &quorate_protocols::json::Hex32); is!(title, &Option<String>); is!(is_unchecked, &bool); is!(is_continued, &bool); is!(parties, &std::collections::BTreeMap<quorate_protocols::ids::Name, u32>); is!(confirmed_by, &std::collections::BTreeSet<quorate_protocols::ids::Name>); is!(has_model, &Option<bool>); is!(sets, &Vec<quorate_protocols::tlog::verify::ReleasedSetSummary>); is!(other_sets, &usize); is!(reused_rounds, &Vec<u32>); is!(reused_parties, &std::collections::BTreeSet<quorate_protocols::ids::Name>); is!(aborted, &Vec<(u32, u16)>); is!(has_noise, &Option<bool>); is!(noise, &Option<quorate_protocols::tlog::verify::SpentNoise>); is!(unused_submissions, &Vec<(u32, u16)>); } } }
};
const _: () = { use quorate_protocols::tlog::verify::LogFinding as This;
    fn shape(value: &This) { match value { This { check, verdict, detail } => { is!(check, &quorate_protocols::tlog::checks::LogCheck); is!(verdict, &quorate_protocols::tlog::verify::LogVerdict); is!(detail, &String); } } }
};
const _: () = { use quorate_protocols::tlog::verify::LogReport as This;
    fn shape(value: &This) { match value { This { verdict, findings, logs, jobs, acts } => { is!(verdict, &quorate_protocols::tlog::verify::LogVerdict); is!(findings, &Vec<quorate_protocols::tlog::verify::LogFinding>); is!(logs, &Vec<quorate_protocols::tlog::verify::LogSummary>); is!(jobs, &Vec<quorate_protocols::tlog::verify::JobSummary>); is!(acts, &Vec<quorate_protocols::tlog::verify::LoggedAct>); } } }
};
const _: () = { use quorate_protocols::tlog::verify::LogSummary as This;
    fn shape(value: &This) { match value { This { service, origin, entries, last_at_ms, cosigned, cosigners, stated, unopened } => { is!(service, &quorate_protocols::ids::Name); is!(origin, &String); is!(entries, &u64); is!(last_at_ms, &u64); is!(cosigned, &u64); is!(cosigners, &std::collections::BTreeMap<String, u64>); is!(stated, &Vec<[u64; 2]>); is!(unopened, &u64); } } }
};
const _: () = { use quorate_protocols::tlog::verify::LogVerdict as This;
    fn shape(value: &This) { match value { This::Proved {} => {} This::Incomplete {} => {} This::Contradiction {} => {} } }
};
const _: () = { use quorate_protocols::tlog::verify::LoggedAct as This;
    fn shape(value: &This) { match value { This { service, event, at_ms, action, by, details, is_cosigned } => { is!(service, &quorate_protocols::ids::Name); is!(event, &u64); is!(at_ms, &u64); is!(action, &String); is!(by, &String); is!(details, &serde_json::Value); is!(is_cosigned, &bool); } } }
};
const _: () = { use quorate_protocols::tlog::verify::ReleasedSetSummary as This;
    fn shape(value: &This) { match value { This { round, attempt, set, members, unlisted, has_result, events } => { is!(round, &u32); is!(attempt, &u16); is!(set, &quorate_protocols::json::Hex32); is!(members, &Option<Vec<quorate_protocols::ids::Name>>); is!(unlisted, &Vec<quorate_protocols::ids::Name>); is!(has_result, &bool); is!(events, &std::collections::BTreeMap<quorate_protocols::ids::Name, u64>); } } }
};
const _: () = { use quorate_protocols::tlog::verify::SpentNoise as This;
    fn shape(value: &This) { match value { This { data_set, rounds, epsilon, delta } => { is!(data_set, &quorate_protocols::ids::Name); is!(rounds, &u32); is!(epsilon, &f64); is!(delta, &f64); } } }
};
const _: () = { use quorate_protocols::tlog::verify::verify_logs as This;
    fn verify_logs(a0: &[quorate_protocols::tlog::verify::ExportedFiles], a1: &quorate_protocols::tlog::policy::LogPolicy, a2: &str, a3: Option<&quorate_protocols::tlog::verify::BankRecords>) { is!(This(a0, a1, a2, a3), quorate_protocols::tlog::verify::LogReport); }
};
const _: () = { use quorate_protocols::tlog::verify::verify_model as This;
    fn verify_model(a0: &[quorate_protocols::tlog::verify::ExportedFiles], a1: &quorate_protocols::tlog::policy::LogPolicy, a2: quorate_crypto::merkle::Hash, a3: impl Fn(Option<&quorate_protocols::job::Manifest>) -> quorate_protocols::tlog::verify::ClaimedModel, a4: Option<&quorate_protocols::tlog::verify::BankRecords>) { is!(This(a0, a1, a2, a3, a4), quorate_protocols::tlog::verify::LogReport); }
};
const _: () = { use quorate_protocols::wire::Body as This;
    fn DOMAIN<Implementor: This>() { is!(<Implementor as This>::DOMAIN, &'static str); }
    fn IS_PREHASHED<Implementor: This>() { is!(<Implementor as This>::IS_PREHASHED, bool); }
    fn from_bytes<Implementor: This>(a0: &[u8]) { is!(<Implementor as This>::from_bytes(a0), Result<Implementor, quorate_protocols::rejection::Rejection>); }
    fn to_bytes<Implementor: This>(a0: &Implementor) { is!(<Implementor as This>::to_bytes(a0), Vec<u8>); }
};
const _: () = { use quorate_protocols::wire::MAX_MESSAGE_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::wire::Signature as This;
    fn shape(value: &This) { match value { This { 0: f0 } => { is!(f0, &[u8; 64]); } } }
};
const _: () = { use quorate_protocols::wire::Signed as This;
    fn body<T: quorate_protocols::wire::Body>(a0: &This<T>) { is!(<This<T>>::body(a0), &[u8]); }
    fn extension(a0: &This<quorate_protocols::round::messages::SubmitHeader>) { is!(<This<quorate_protocols::round::messages::SubmitHeader>>::extension(a0), Result<Option<quorate_protocols::wire::submission::SubmitExtension>, quorate_protocols::rejection::Rejection>); }
    fn from_parts<T: quorate_protocols::wire::Body>(a0: Vec<u8>, a1: quorate_protocols::wire::Signature) { is!(<This<T>>::from_parts(a0, a1), This<T>); }
    fn from_wire(a0: &[u8]) { is!(<This<quorate_protocols::round::messages::SubmitHeader>>::from_wire(a0), Result<This<quorate_protocols::round::messages::SubmitHeader>, quorate_protocols::rejection::Rejection>); }
    fn hash<T: quorate_protocols::wire::Body>(a0: &This<T>) { is!(<This<T>>::hash(a0), quorate_crypto::merkle::Hash); }
    fn is_extended(a0: &This<quorate_protocols::round::messages::SubmitHeader>) { is!(<This<quorate_protocols::round::messages::SubmitHeader>>::is_extended(a0), bool); }
    fn peek<T: quorate_protocols::wire::Body>(a0: &This<T>) { is!(<This<T>>::peek(a0), Result<T, quorate_protocols::rejection::Rejection>); }
    fn retyped<T: quorate_protocols::wire::Body, K: quorate_protocols::wire::Body>(a0: &This<T>) { is!(<This<T>>::retyped::<K>(a0), This<K>); }
    fn sign<T: quorate_protocols::wire::Body>(a0: T, a1: &quorate_crypto::keys::Identity) { is!(<This<T>>::sign(a0, a1), quorate_protocols::wire::Verified<T>); }
    fn sign_extended(a0: quorate_protocols::round::messages::SubmitHeader, a1: quorate_protocols::wire::submission::SubmitExtension, a2: &quorate_crypto::keys::Identity) { is!(<This<quorate_protocols::round::messages::SubmitHeader>>::sign_extended(a0, a1, a2), quorate_protocols::wire::Verified<quorate_protocols::round::messages::SubmitHeader>); }
    fn signature<T: quorate_protocols::wire::Body>(a0: &This<T>) { is!(<This<T>>::signature(a0), &quorate_protocols::wire::Signature); }
    fn to_wire(a0: &This<quorate_protocols::round::messages::SubmitHeader>) { is!(<This<quorate_protocols::round::messages::SubmitHeader>>::to_wire(a0), Vec<u8>); }
    fn verify<T: quorate_protocols::wire::Body>(a0: &This<T>, a1: &quorate_crypto::keys::VerifyKey) { is!(<This<T>>::verify(a0, a1), Result<quorate_protocols::wire::Verified<T>, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::wire::Verified as This;
    fn hash<T: quorate_protocols::wire::Body>(a0: &This<T>) { is!(<This<T>>::hash(a0), quorate_crypto::merkle::Hash); }
    fn signed<T: quorate_protocols::wire::Body>(a0: &This<T>) { is!(<This<T>>::signed(a0), &quorate_protocols::wire::Signed<T>); }
};
const _: () = { use quorate_protocols::wire::decode as This;
    fn decode<T: serde::de::DeserializeOwned>(a0: &[u8]) { is!(This::<T>(a0), Result<T, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::wire::decode_first as This;
    fn decode_first<T: serde::de::DeserializeOwned>(a0: &[u8]) { is!(This::<T>(a0), Result<(T, &[u8]), quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::wire::decode_own as This;
    fn decode_own<T: serde::de::DeserializeOwned>(a0: &[u8]) { is!(This::<T>(a0), Result<T, quorate_protocols::rejection::Rejection>); }
};
const _: () = { use quorate_protocols::wire::encode as This;
    fn encode<T: serde::Serialize>(a0: &T) { is!(This::<T>(a0), Vec<u8>); }
};
const _: () = { use quorate_protocols::wire::submission::BLIND_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::wire::submission::SUBMIT_EXTENSION_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::wire::submission::SubmitExtension as This;
    fn shape(value: &This) { match value { This { data_set, version, seen_alone } => { is!(data_set, &[u8; 16]); is!(version, &u32); is!(seen_alone, &bool); } } }
    fn to_bytes(a0: This) { is!(<This>::to_bytes(a0), [u8; 32]); }
};
const _: () = { use quorate_protocols::workload::ATTACKS as This;
    fn constant() { is!(&This, &[&str; 6]); }
};
const _: () = { use quorate_protocols::workload::AdditiveLoss as This;
    fn shape(value: &This) { match value { This::Linear {} => {} This::Logistic {} => {} This::Softmax {} => {} This::Svm {} => {} } }
};
const _: () = { use quorate_protocols::workload::AdditiveModel as This;
    fn shape(value: &This) { match value { This { loss, bins, select_after } => { is!(loss, &quorate_protocols::workload::AdditiveLoss); is!(bins, &u32); is!(select_after, &u32); } } }
};
const _: () = { use quorate_protocols::workload::AuditSpec as This;
    fn cells(a0: &This) { is!(<This>::cells(a0), u64); }
    fn shape(value: &This) { match value { This { schema, training, member, max_rows } => { is!(schema, &quorate_protocols::workload::Schema); is!(training, &quorate_protocols::workload::Packed<quorate_protocols::workload::AuditedTraining>); is!(member, &Option<String>); is!(max_rows, &u64); } } }
};
const _: () = { use quorate_protocols::workload::AuditedTraining as This;
    fn new(a0: &quorate_protocols::workload::Workload, a1: quorate_crypto::fixed::FixedPoint, a2: &[(u32, &quorate_protocols::model::ModelState)]) { is!(<This>::new(a0, a1, a2), This); }
    fn shape(value: &This) { match value { This { workload, code, models, claimed } => { is!(workload, &quorate_protocols::workload::Workload); is!(code, &quorate_crypto::fixed::FixedPoint); is!(models, &Vec<(u32, quorate_protocols::model::ModelState)>); is!(claimed, &Option<(f64, f64)>); } } }
};
const _: () = { use quorate_protocols::workload::AverageSpec as This;
    fn shape(value: &This) { match value { This { dim, rounds, max_rows } => { is!(dim, &u64); is!(rounds, &u32); is!(max_rows, &u64); } } }
};
const _: () = { use quorate_protocols::workload::BATCH_PER_FEATURE as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::workload::BOOST_EDITION as This;
    fn constant() { is!(&This, &u8); }
};
const _: () = { use quorate_protocols::workload::BUCKET_RATIO as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::workload::BayesSpec as This;
    fn default_for(a0: quorate_protocols::workload::Schema) { is!(<This>::default_for(a0), This); }
    fn shape(value: &This) { match value { This { table, smoothing } => { is!(table, &quorate_protocols::workload::TableSpec); is!(smoothing, &u32); } } }
};
const _: () = { use quorate_protocols::workload::BayesTable as This;
    fn shape(value: &This) { match value { This { schema, bins, max_rows, smoothing } => { is!(schema, &quorate_protocols::workload::Schema); is!(bins, &u32); is!(max_rows, &u64); is!(smoothing, &u32); } } }
};
const _: () = { use quorate_protocols::workload::Block as This;
    fn features(a0: &This) { is!(<This>::features(a0), u64); }
    fn shape(value: &This) { match value { This { party, columns } => { is!(party, &quorate_protocols::ids::Name); is!(columns, &Vec<quorate_protocols::workload::Column>); } } }
};
const _: () = { use quorate_protocols::workload::BoostSpec as This;
    fn bundle_size(a0: &This) { is!(<This>::bundle_size(a0), u32); }
    fn bundle_start(a0: &This, a1: u32) { is!(<This>::bundle_start(a0, a1), u32); }
    fn cells(a0: &This) { is!(<This>::cells(a0), u64); }
    fn cells_of_number(a0: &This) { is!(<This>::cells_of_number(a0), u32); }
    fn choose_edition(a0: &This) { is!(<This>::choose_edition(a0), u8); }
    fn columns_of_tree(a0: &This) { is!(<This>::columns_of_tree(a0), usize); }
    fn count_histogram_words(a0: &This, a1: u32) { is!(<This>::count_histogram_words(a0, a1), u64); }
    fn default_for(a0: quorate_protocols::workload::Schema) { is!(<This>::default_for(a0), This); }
    fn even_cuts(a0: &This) { is!(<This>::even_cuts(a0), Vec<u32>); }
    fn features(a0: &This) { let _: &dyn Iterator<Item = Option<u64>> = &<This>::features(a0); }
    fn first_round(a0: &This, a1: u32) { is!(<This>::first_round(a0, a1), u32); }
    fn growing(a0: &This, a1: u32) { is!(<This>::growing(a0, a1), core::ops::Range<u32>); }
    fn growing_rounds(a0: &This) { is!(<This>::growing_rounds(a0), u32); }
    fn held_out_cells(a0: &This) { is!(<This>::held_out_cells(a0), u64); }
    fn into_exact(a0: This) { is!(<This>::into_exact(a0), This); }
    fn into_sealed(a0: This) { is!(<This>::into_sealed(a0), This); }
    fn is_bundled(a0: &This) { is!(<This>::is_bundled(a0), bool); }
    fn is_monotone(a0: &This) { is!(<This>::is_monotone(a0), bool); }
    fn is_sealed(a0: &This) { is!(<This>::is_sealed(a0), bool); }
    fn is_staggered(a0: &This) { is!(<This>::is_staggered(a0), bool); }
    fn list_directions(a0: &This) { is!(<This>::list_directions(a0), Vec<i8>); }
    fn most_curvature(a0: &This) { is!(<This>::most_curvature(a0), f64); }
    fn opened_nodes(a0: &This, a1: u32) { is!(<This>::opened_nodes(a0, a1), u64); }
    fn outputs(a0: &This) { is!(<This>::outputs(a0), usize); }
    fn pair_words(a0: &This) { is!(<This>::pair_words(a0), usize); }
    fn rounds(a0: &This) { is!(<This>::rounds(a0), u32); }
    fn score_unit(a0: &This) { is!(<This>::score_unit(a0), f64); }
    fn sensitivity(a0: &This, a1: quorate_protocols::policy::Mechanism) { is!(<This>::sensitivity(a0, a1), f64); }
    fn shape(value: &This) { match value { This { schema, real, trees, depth, splits, bins, sketch, learning_rate, l2, gamma, min_rows, row_share, column_share, held_out_permille, patience, max_rows, seed, edition, max_step, class_weights, pair_bits } => { is!(schema, &quorate_protocols::workload::Schema); is!(real, &Option<quorate_protocols::workload::RealTarget>); is!(trees, &u32); is!(depth, &u32); is!(splits, &quorate_protocols::workload::Splits); is!(bins, &u32); is!(sketch, &bool); is!(learning_rate, &f64); is!(l2, &f64); is!(gamma, &f64); is!(min_rows, &u32); is!(row_share, &f64); is!(column_share, &f64); is!(held_out_permille, &u16); is!(patience, &u32); is!(max_rows, &u64); is!(seed, &u64); is!(edition, &u8); is!(max_step, &f64); is!(class_weights, &Vec<f64>); is!(pair_bits, &u8); } } }
    fn shift(a0: &This, a1: usize) { is!(<This>::shift(a0, a1), f64); }
    fn sketch_cells(a0: &This) { is!(<This>::sketch_cells(a0), u64); }
    fn sketched_classes(a0: &This) { is!(<This>::sketched_classes(a0), usize); }
    fn slopes_round(a0: &This, a1: u32, a2: u32) { is!(<This>::slopes_round(a0, a1, a2), u32); }
    fn step(a0: &This, a1: u32) { is!(<This>::step(a0, a1), (quorate_protocols::workload::BoostStep, u32)); }
    fn target_cells(a0: &This) { is!(<This>::target_cells(a0), u64); }
    fn trees_at_a_time(a0: &This) { is!(<This>::trees_at_a_time(a0), u32); }
    fn validates_by_date(a0: &This) { is!(<This>::validates_by_date(a0), bool); }
    fn validates_in(a0: &This, a1: u32) { is!(<This>::validates_in(a0, a1), bool); }
    fn weight(a0: &This, a1: usize) { is!(<This>::weight(a0, a1), f64); }
    fn widths(a0: &This) { let _: &dyn Iterator<Item = u64> = &<This>::widths(a0); }
    fn with_precision_for(a0: &This, a1: &[Vec<u32>]) { is!(<This>::with_precision_for(a0, a1), std::borrow::Cow<'_, This>); }
    fn with_sealed_defaults(a0: This) { is!(<This>::with_sealed_defaults(a0), This); }
};
const _: () = { use quorate_protocols::workload::BoostStep as This;
    fn shape(value: &This) { match value { This::Sketch {} => {} This::Cells {} => {} This::Level { 0: f0 } => { is!(f0, &u32); } This::Last {} => {} } }
};
const _: () = { use quorate_protocols::workload::Buckets as This;
    fn COUNT() { is!(&<This>::COUNT, &u64); }
    fn bucket_of(a0: u32) { is!(<This>::bucket_of(a0), usize); }
    fn edge(a0: usize) { is!(<This>::edge(a0), f64); }
    fn first_place(a0: usize) { is!(<This>::first_place(a0), u32); }
    fn middle(a0: usize) { is!(<This>::middle(a0), f64); }
    fn of(a0: f64) { is!(<This>::of(a0), usize); }
    fn part_place(a0: usize, a1: u32, a2: u32) { is!(<This>::part_place(a0, a1, a2), u32); }
    fn place(a0: f64) { is!(<This>::place(a0), u32); }
    fn shape(value: &This) { match value { This {} => {} } }
    fn value_at(a0: u32) { is!(<This>::value_at(a0), f64); }
};
const _: () = { use quorate_protocols::workload::ByName as This;
    fn new<T>(a0: T) { is!(<This<T>>::new(a0), This<T>); }
    fn shape<T>(value: &This<T>) { match value { This { workload, compares_layouts } => { is!(workload, &T); is!(compares_layouts, &bool); } } }
};
const _: () = { use quorate_protocols::workload::COMPARED_GROUPS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::workload::Column as This;
    fn role(a0: &This) { is!(<This>::role(a0), Option<&quorate_protocols::workload::ColumnRole>); }
    fn shape(value: &This) { match value { This { name, kind } => { is!(name, &String); is!(kind, &quorate_protocols::workload::ColumnKind); } } }
};
const _: () = { use quorate_protocols::workload::ColumnCells as This;
    fn shape(value: &This) { match value { This { column, start, width, bins, .. } => { is!(column, &usize); is!(start, &usize); is!(width, &usize); is!(bins, &Option<usize>); } } }
};
const _: () = { use quorate_protocols::workload::ColumnKind as This;
    fn levels(a0: &This) { is!(<This>::levels(a0), &[String]); }
    fn parts(a0: &This) { let _: &dyn Iterator<Item = quorate_protocols::workload::ColumnPart<'_>> = &<This>::parts(a0); }
    fn shape(value: &This) { match value { This::Numeric { offset, scale_log2 } => { is!(offset, &f64); is!(scale_log2, &i16); } This::Category { levels } => { is!(levels, &Vec<String>); } This::Measure { of, offset, scale_log2, missing } => { is!(of, &quorate_protocols::workload::Quantity); is!(offset, &f64); is!(scale_log2, &i16); is!(missing, &quorate_protocols::workload::Missing); } This::Weekday {} => {} This::Month { levels } => { is!(levels, &Vec<String>); } This::Role { 0: f0 } => { is!(f0, &quorate_protocols::workload::ColumnRole); } } }
};
const _: () = { use quorate_protocols::workload::ColumnPart as This;
    fn features(a0: &This<'_>) { is!(<This<'_>>::features(a0), u64); }
    fn shape<'a>(value: &This<'a>) { match value { This::Number { offset, scale_log2 } => { is!(offset, &f64); is!(scale_log2, &i16); } This::Levels { 0: f0 } => { is!(f0, &std::borrow::Cow<'a, [String]>); } } }
};
const _: () = { use quorate_protocols::workload::ColumnRole as This;
    fn has_values(a0: &This) { is!(<This>::has_values(a0), bool); }
    fn shape(value: &This) { match value { This::Weight { 0: f0 } => { is!(f0, &quorate_protocols::workload::WeightBounds); } This::ValidationDate {} => {} This::Increasing {} => {} This::Decreasing {} => {} _other => {} } }
};
const _: () = { use quorate_protocols::workload::ColumnScaling as This;
    fn shape(value: &This) { match value { This { mean, deviation } => { is!(mean, &f64); is!(deviation, &f64); } } }
};
const _: () = { use quorate_protocols::workload::CompareSpec as This;
    fn cells(a0: &This) { is!(<This>::cells(a0), u64); }
    fn new(a0: quorate_protocols::workload::ScoredModel, a1: quorate_protocols::workload::ScoredModel) { is!(<This>::new(a0, a1), Result<This, quorate_protocols::workload::WorkloadError>); }
    fn score_cells(a0: &This) { is!(<This>::score_cells(a0), u64); }
    fn shape(value: &This) { match value { This { schema, old, new, max_rows } => { is!(schema, &quorate_protocols::workload::Schema); is!(old, &quorate_protocols::workload::Packed<quorate_protocols::workload::ScoredModel>); is!(new, &quorate_protocols::workload::Packed<quorate_protocols::workload::ScoredModel>); is!(max_rows, &u64); } } }
};
const _: () = { use quorate_protocols::workload::DEFAULT_CODE as This;
    fn constant() { is!(&This, &quorate_crypto::fixed::FixedPoint); }
};
const _: () = { use quorate_protocols::workload::EvaluateSpec as This;
    fn cells(a0: &This) { is!(<This>::cells(a0), u64); }
    fn group_cells(a0: &This) { is!(<This>::group_cells(a0), u64); }
    fn levels(a0: &This, a1: &str) { is!(<This>::levels(a0, a1), Option<u64>); }
    fn of_model(a0: quorate_protocols::workload::ScoredModel) { is!(<This>::of_model(a0), Result<This, quorate_protocols::workload::WorkloadError>); }
    fn of_scores(a0: quorate_protocols::workload::Schema, a1: Option<String>) { is!(<This>::of_scores(a0, a1), This); }
    fn outputs(a0: &This) { is!(<This>::outputs(a0), u64); }
    fn real_target(a0: &This) { is!(<This>::real_target(a0), Option<&quorate_protocols::workload::RealTarget>); }
    fn score_cells(a0: &This) { is!(<This>::score_cells(a0), u64); }
    fn shape(value: &This) { match value { This { schema, model, score, by, groups, bins, alert_at, drift, max_rows } => { is!(schema, &quorate_protocols::workload::Schema); is!(model, &Option<quorate_protocols::workload::Packed<quorate_protocols::workload::ScoredModel>>); is!(score, &Option<String>); is!(by, &Vec<String>); is!(groups, &Vec<String>); is!(bins, &u32); is!(alert_at, &f64); is!(drift, &bool); is!(max_rows, &u64); } } }
    fn slice_cells(a0: &This) { is!(<This>::slice_cells(a0), u64); }
    fn watches(a0: &This, a1: &quorate_protocols::workload::Column) { is!(<This>::watches(a0, a1), bool); }
    fn width(a0: &quorate_protocols::workload::ColumnPart<'_>) { is!(<This>::width(a0), u64); }
};
const _: () = { use quorate_protocols::workload::EvaluatedSpec as This;
    fn shape(value: &This) { match value { This { train, held_out_permille } => { is!(train, &quorate_protocols::workload::TrainSpec); is!(held_out_permille, &u16); } } }
};
const _: () = { use quorate_protocols::workload::FALSE_ALARMS as This;
    fn constant() { is!(&This, &[u32; 9]); }
};
const _: () = { use quorate_protocols::workload::FINE_BINS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::workload::FINE_LIMIT as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::workload::FairBy as This;
    fn shape(value: &This) { match value { This::Weights {} => {} This::Penalty {} => {} } }
};
const _: () = { use quorate_protocols::workload::FairSpec as This;
    fn groups(a0: &This) { is!(<This>::groups(a0), Option<(usize, u64)>); }
    fn of_training(a0: &quorate_protocols::model::ModelState) { is!(<This>::of_training(a0), quorate_protocols::model::ModelState); }
    fn shape(value: &This) { match value { This { train, fair } => { is!(train, &quorate_protocols::workload::TrainSpec); is!(fair, &quorate_protocols::workload::Fairness); } } }
    fn told(a0: &quorate_protocols::model::ModelState) { is!(<This>::told(a0), Option<&[i64]>); }
};
const _: () = { use quorate_protocols::workload::Fairness as This;
    fn by_weights(a0: String) { is!(<This>::by_weights(a0), This); }
    fn shape(value: &This) { match value { This { column, by, strength } => { is!(column, &String); is!(by, &quorate_protocols::workload::FairBy); is!(strength, &f64); } } }
};
const _: () = { use quorate_protocols::workload::FullAuditSpec as This;
    fn ATTACKS() { is!(&<This>::ATTACKS, &[&'static str; 2]); }
    fn BINS() { is!(&<This>::BINS, &usize); }
    fn cells(a0: &This) { is!(<This>::cells(a0), u64); }
    fn shape(value: &This) { match value { This { workload } => { is!(workload, &quorate_protocols::workload::AuditSpec); } } }
};
const _: () = { use quorate_protocols::workload::Gathered as This;
    fn shape(value: &This) { match value { This { groups, log } => { is!(groups, &Vec<Vec<i64>>); is!(log, &Vec<(Vec<i64>, Vec<i64>)>); } } }
};
const _: () = { use quorate_protocols::workload::HistogramLayout as This;
    fn new(a0: &quorate_protocols::workload::BoostSpec, a1: &[Vec<u32>], a2: u32) { is!(<This>::new(a0, a1, a2), This); }
    fn shape(value: &This) { match value { This { columns, cells, .. } => { is!(columns, &Vec<quorate_protocols::workload::ColumnCells>); is!(cells, &usize); } } }
};
const _: () = { use quorate_protocols::workload::HistogramSpec as This;
    fn labels(a0: &This) { is!(<This>::labels(a0), &[String]); }
    fn table(a0: &This) { is!(<This>::table(a0), &quorate_protocols::workload::HistogramTable); }
};
const _: () = { use quorate_protocols::workload::HistogramTable as This;
    fn shape(value: &This) { match value { This { column, edges, levels, max_rows } => { is!(column, &String); is!(edges, &Vec<f64>); is!(levels, &Vec<String>); is!(max_rows, &u64); } } }
};
const _: () = { use quorate_protocols::workload::JOINED_BUCKETS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::workload::JobTerms as This;
    fn shape(value: &This) { match value { This { parties, held_out_permille, has_noise, allows_newton, fair, robust } => { is!(parties, &u32); is!(held_out_permille, &Option<u16>); is!(has_noise, &bool); is!(allows_newton, &bool); is!(fair, &Option<quorate_protocols::workload::Fairness>); is!(robust, &Option<quorate_protocols::workload::Robust>); } } }
};
const _: () = { use quorate_protocols::workload::LOSS_STEPS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::workload::LabelPrivacy as This;
    fn shape(value: &This) { match value { This::Noise { epsilon, delta } => { is!(epsilon, &f64); is!(delta, &f64); } This::Visible {} => {} } }
};
const _: () = { use quorate_protocols::workload::LocalSpec as This;
    fn NEWTON() { is!(&<This>::NEWTON, &This); }
    fn shape(value: &This) { match value { This { epochs, batch, learning_rate, prox_mu } => { is!(epochs, &u32); is!(batch, &u32); is!(learning_rate, &f64); is!(prox_mu, &f64); } } }
};
const _: () = { use quorate_protocols::workload::MAX_BATCH as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::workload::MAX_BINS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::workload::MAX_BLOCKS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::workload::MAX_CLIP as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::workload::MAX_COLUMNS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::workload::MAX_DEPTH as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::workload::MAX_DIM as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::workload::MAX_FRONTIER as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::workload::MAX_HIDDEN as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::workload::MAX_LEVELS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::workload::MAX_NAME_BYTES as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::workload::MAX_OUTPUTS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::workload::MAX_ROUNDS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::workload::MAX_ROWS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::workload::MAX_STEP_ROWS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::workload::MAX_VERTICAL_FEATURES as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::workload::MAX_VERTICAL_ROWS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::workload::MIN_CLIP as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::workload::MIN_TABLE_ROWS as This;
    fn constant() { is!(&This, &u64); }
};
const _: () = { use quorate_protocols::workload::MISSING_LEVEL as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_protocols::workload::MOST_LOSS as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::workload::Missing as This;
    fn shape(value: &This) { match value { This::Refused {} => {} This::Centre {} => {} This::Marked {} => {} } }
};
const _: () = { use quorate_protocols::workload::ModelSpec as This;
    fn LOGISTIC() { is!(&<This>::LOGISTIC, &This); }
    fn shape(value: &This) { match value { This::Logistic { l2 } => { is!(l2, &f64); } This::Mlp { hidden, l2 } => { is!(hidden, &u32); is!(l2, &f64); } This::Svm { l2 } => { is!(l2, &f64); } } }
};
const _: () = { use quorate_protocols::workload::NOISY_BINS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::workload::NUMBER_CELLS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::workload::NamedSchemas as This;
    // Not checked: fn alias(value: &(Vec<(String, _)>))
};
const _: () = { use quorate_protocols::workload::NextSpec as This;
    fn shape(value: &This) { match value { This { workload, first, state } => { is!(workload, &quorate_protocols::workload::Workload); is!(first, &u32); is!(state, &quorate_protocols::model::ModelState); } } }
    fn whole(a0: &This, a1: u32) { is!(<This>::whole(a0, a1), u32); }
};
const _: () = { use quorate_protocols::workload::Packed as This;
    fn shape<T>(value: &This<T>) { match value { This { 0: f0 } => { is!(f0, &Box<T>); } } }
};
const _: () = { use quorate_protocols::workload::Purpose as This;
    fn ALL() { is!(&<This>::ALL, &[This; 6]); }
    fn opens_as(a0: This) { is!(<This>::opens_as(a0), This); }
    fn shape(value: &This) { match value { This::Moments {} => {} This::Train {} => {} This::Sum {} => {} This::Steps {} => {} This::Counts {} => {} This::Evaluate {} => {} } }
};
const _: () = { use quorate_protocols::workload::Quantity as This;
    fn shape(value: &This) { match value { This::Number {} => {} This::Days {} => {} } }
};
const _: () = { use quorate_protocols::workload::RealTarget as This;
    fn scale(a0: &This) { is!(<This>::scale(a0), f64); }
    fn shape(value: &This) { match value { This { offset, scale_log2 } => { is!(offset, &f64); is!(scale_log2, &i16); } } }
};
const _: () = { use quorate_protocols::workload::Robust as This;
    fn of_groups(a0: u32) { is!(<This>::of_groups(a0), This); }
    fn shape(value: &This) { match value { This { clip, groups, by } => { is!(clip, &f64); is!(groups, &u32); is!(by, &quorate_protocols::workload::RobustBy); } } }
    fn withstands(a0: &This) { is!(<This>::withstands(a0), u32); }
};
const _: () = { use quorate_protocols::workload::RobustBy as This;
    fn shape(value: &This) { match value { This::Median {} => {} This::TrimmedMean {} => {} This::Legato {} => {} } }
};
const _: () = { use quorate_protocols::workload::RobustSpec as This;
    fn layers(a0: &This) { is!(<This>::layers(a0), Vec<usize>); }
    fn norms(a0: &This) { is!(<This>::norms(a0), u64); }
    fn shape(value: &This) { match value { This { train, robust } => { is!(train, &quorate_protocols::workload::TrainSpec); is!(robust, &quorate_protocols::workload::Robust); } } }
};
const _: () = { use quorate_protocols::workload::SCORE_BINS as This;
    fn constant() { is!(&This, &usize); }
};
const _: () = { use quorate_protocols::workload::SCORE_LIMIT as This;
    fn constant() { is!(&This, &f64); }
};
const _: () = { use quorate_protocols::workload::SIDE_BUCKETS as This;
    fn constant() { is!(&This, &u32); }
};
const _: () = { use quorate_protocols::workload::ScaledSpec as This;
    fn shape(value: &This) { match value { This { workload, scaling } => { is!(workload, &quorate_protocols::workload::RobustSpec); is!(scaling, &std::collections::BTreeMap<String, quorate_protocols::workload::ColumnScaling>); } } }
};
const _: () = { use quorate_protocols::workload::Schema as This;
    fn add_role(a0: &mut This, a1: &str, a2: quorate_protocols::workload::ColumnRole) { is!(<This>::add_role(a0, a1, a2), ()); }
    fn category(a0: &This, a1: &str) { is!(<This>::category(a0, a1), Option<(usize, std::borrow::Cow<'_, [String]>)>); }
    fn column_names(a0: &This) { let _: &dyn Iterator<Item = &String> = &<This>::column_names(a0); }
    fn features(a0: &This) { is!(<This>::features(a0), u64); }
    fn features_of(a0: &[quorate_protocols::workload::Column]) { is!(<This>::features_of(a0), u64); }
    fn find_weight(a0: &This) { is!(<This>::find_weight(a0), Option<(&str, quorate_protocols::workload::WeightBounds)>); }
    fn has_target(a0: &This) { is!(<This>::has_target(a0), bool); }
    fn inputs(a0: &This) { let _: &dyn Iterator<Item = &quorate_protocols::workload::Column> = &<This>::inputs(a0); }
    fn most_weight(a0: &This) { is!(<This>::most_weight(a0), f64); }
    fn most_weight_of(a0: &This, a1: usize) { is!(<This>::most_weight_of(a0, a1), f64); }
    fn numeric_columns(a0: &This) { is!(<This>::numeric_columns(a0), u64); }
    fn parts(a0: &This) { let _: &dyn Iterator<Item = quorate_protocols::workload::ColumnPart<'_>> = &<This>::parts(a0); }
    fn positive(a0: &This) { is!(<This>::positive(a0), Option<&str>); }
    fn roles(a0: &This) { let _: &dyn Iterator<Item = (&str, &quorate_protocols::workload::ColumnRole)> = &<This>::roles(a0); }
    fn shape(value: &This) { match value { This { columns, target, classes } => { is!(columns, &Vec<quorate_protocols::workload::Column>); is!(target, &String); is!(classes, &Vec<String>); } } }
    fn weigh_rows(a0: &This, a1: u64) { is!(<This>::weigh_rows(a0, a1), u64); }
};
const _: () = { use quorate_protocols::workload::ScoredModel as This;
    fn new(a0: &quorate_protocols::workload::Workload, a1: quorate_crypto::fixed::FixedPoint, a2: &quorate_protocols::model::ModelState) { is!(<This>::new(a0, a1, a2), This); }
    fn shape(value: &This) { match value { This { workload, code, state } => { is!(workload, &quorate_protocols::workload::Workload); is!(code, &quorate_crypto::fixed::FixedPoint); is!(state, &quorate_protocols::model::ModelState); } } }
};
const _: () = { use quorate_protocols::workload::Splits as This;
    fn shape(value: &This) { match value { This::Best {} => {} This::Random {} => {} } }
};
const _: () = { use quorate_protocols::workload::StatsSpec as This;
    fn bucket(a0: f64) { is!(<This>::bucket(a0), usize); }
    fn buckets() { is!(<This>::buckets(), u64); }
    fn cells(a0: &This) { is!(<This>::cells(a0), u64); }
    fn edge(a0: usize) { is!(<This>::edge(a0), f64); }
    fn middle(a0: usize) { is!(<This>::middle(a0), f64); }
    fn shape(value: &This) { match value { This { schema, by, max_rows } => { is!(schema, &quorate_protocols::workload::Schema); is!(by, &Vec<Vec<String>>); is!(max_rows, &u64); } } }
    fn sums(a0: &This) { is!(<This>::sums(a0), u64); }
    fn width(a0: &This, a1: &str) { is!(<This>::width(a0, a1), Option<u64>); }
};
const _: () = { use quorate_protocols::workload::StepSpec as This;
    fn COUNT_SHARE() { is!(&<This>::COUNT_SHARE, &u32); }
    fn shape(value: &This) { match value { This { unit, clip, learning_rate, momentum } => { is!(unit, &quorate_protocols::policy::Unit); is!(clip, &f64); is!(learning_rate, &f64); is!(momentum, &f64); } } }
    fn shift(a0: &This) { is!(<This>::shift(a0), i32); }
    fn unit_bound(a0: &This) { is!(<This>::unit_bound(a0), u64); }
};
const _: () = { use quorate_protocols::workload::SumSpec as This;
    fn shape(value: &This) { match value { This { dim, rounds, max_abs } => { is!(dim, &u64); is!(rounds, &u32); is!(max_abs, &u64); } } }
};
const _: () = { use quorate_protocols::workload::TableSpec as This;
    fn cells(a0: &This) { is!(<This>::cells(a0), u64); }
    fn shape(value: &This) { match value { This { schema, bins, max_rows } => { is!(schema, &quorate_protocols::workload::Schema); is!(bins, &u32); is!(max_rows, &u64); } } }
    fn widths(a0: &This) { let _: &dyn Iterator<Item = u64> = &<This>::widths(a0); }
};
const _: () = { use quorate_protocols::workload::TargetKind as This;
    fn shape(value: &This) { match value { This::Real { offset, scale } => { is!(offset, &f64); is!(scale, &f64); } This::Classes { 0: f0 } => { is!(f0, &Vec<String>); } } }
};
const _: () = { use quorate_protocols::workload::TrainSpec as This;
    fn allows_newton(a0: &This) { is!(<This>::allows_newton(a0), bool); }
    fn completed(a0: This, a1: bool) { is!(<This>::completed(a0, a1), This); }
    fn default_for(a0: quorate_protocols::workload::Schema, a1: quorate_protocols::workload::ModelSpec) { is!(<This>::default_for(a0, a1), This); }
    fn is_newton(a0: &This) { is!(<This>::is_newton(a0), bool); }
    fn l2(a0: &This) { is!(<This>::l2(a0), f64); }
    fn layers(a0: &This) { is!(<This>::layers(a0), Vec<(u64, u64)>); }
    fn newton_sums(a0: &This) { is!(<This>::newton_sums(a0), u64); }
    fn of_all(a0: quorate_protocols::workload::Schema, a1: quorate_protocols::workload::ModelSpec, a2: u32) { is!(<This>::of_all(a0, a1, a2), This); }
    fn outputs(a0: &This) { is!(<This>::outputs(a0), u64); }
    fn params(a0: &This) { is!(<This>::params(a0), u64); }
    fn shape(value: &This) { match value { This { schema, model, rounds, local, steps, max_rows, seed } => { is!(schema, &quorate_protocols::workload::Schema); is!(model, &quorate_protocols::workload::ModelSpec); is!(rounds, &u32); is!(local, &quorate_protocols::workload::LocalSpec); is!(steps, &Option<quorate_protocols::workload::StepSpec>); is!(max_rows, &u64); is!(seed, &u64); } } }
    fn steps_for(a0: quorate_protocols::workload::Schema, a1: quorate_protocols::workload::ModelSpec) { is!(<This>::steps_for(a0, a1), This); }
};
const _: () = { use quorate_protocols::workload::TreeSpec as This;
    fn cells(a0: &This, a1: u32) { is!(<This>::cells(a0, a1), u64); }
    fn default_for(a0: quorate_protocols::workload::Schema) { is!(<This>::default_for(a0), This); }
    fn nodes(a0: &This, a1: u32) { is!(<This>::nodes(a0, a1), u64); }
    fn shape(value: &This) { match value { This { table, depth, max_frontier, min_rows, ignored } => { is!(table, &quorate_protocols::workload::TableSpec); is!(depth, &u32); is!(max_frontier, &u32); is!(min_rows, &u32); is!(ignored, &u32); } } }
};
const _: () = { use quorate_protocols::workload::TreeTable as This;
    fn shape(value: &This) { match value { This { schema, depth, bins, max_rows, max_frontier, min_rows, ignored } => { is!(schema, &quorate_protocols::workload::Schema); is!(depth, &u32); is!(bins, &u32); is!(max_rows, &u64); is!(max_frontier, &u32); is!(min_rows, &u32); is!(ignored, &u32); } } }
};
const _: () = { use quorate_protocols::workload::TuneKey as This;
    fn shape(value: &This) { match value { This::L2 {} => {} This::LearningRate {} => {} This::Rounds {} => {} This::Hidden {} => {} This::Trees {} => {} This::Depth {} => {} This::MinRows {} => {} } }
};
const _: () = { use quorate_protocols::workload::TuneSpec as This;
    fn design(a0: &This) { is!(<This>::design(a0), Vec<std::collections::BTreeMap<quorate_protocols::workload::TuneKey, f64>>); }
    fn of(a0: &quorate_protocols::workload::Workload) { is!(<This>::of(a0), Option<This>); }
    fn own(a0: &This) { is!(<This>::own(a0), Option<std::collections::BTreeMap<quorate_protocols::workload::TuneKey, f64>>); }
    fn place(a0: &This, a1: &std::collections::BTreeMap<quorate_protocols::workload::TuneKey, f64>) { is!(<This>::place(a0, a1), Vec<f64>); }
    fn schema(a0: &This) { is!(<This>::schema(a0), Option<&quorate_protocols::workload::Schema>); }
    fn searched(a0: &This) { is!(<This>::searched(a0), std::collections::BTreeMap<quorate_protocols::workload::TuneKey, [f64; 2]>); }
    fn shape(value: &This) { match value { This { train, boost, ranges, settings, folds, sample, pessimistic } => { is!(train, &Option<quorate_protocols::workload::TrainSpec>); is!(boost, &Option<quorate_protocols::workload::BoostSpec>); is!(ranges, &std::collections::BTreeMap<quorate_protocols::workload::TuneKey, [f64; 2]>); is!(settings, &u32); is!(folds, &u32); is!(sample, &u32); is!(pessimistic, &bool); } } }
    fn with(a0: &This, a1: &std::collections::BTreeMap<quorate_protocols::workload::TuneKey, f64>) { is!(<This>::with(a0, a1), Option<quorate_protocols::workload::Workload>); }
};
const _: () = { use quorate_protocols::workload::VerticalModel as This;
    fn loss(a0: This) { is!(<This>::loss(a0), This); }
    fn shape(value: &This) { match value { This::Linear {} => {} This::Logistic { taylor } => { is!(taylor, &bool); } This::Softmax {} => {} This::Svm {} => {} This::Additive { 0: f0 } => { is!(f0, &quorate_protocols::workload::AdditiveModel); } This::Boost { 0: f0 } => { is!(f0, &quorate_protocols::workload::VerticalTrees); } } }
};
const _: () = { use quorate_protocols::workload::VerticalSpec as This;
    fn bins(a0: &This) { is!(<This>::bins(a0), Option<u32>); }
    fn block(a0: &This, a1: &quorate_protocols::ids::Name) { is!(<This>::block(a0, a1), Option<&quorate_protocols::workload::Block>); }
    fn count_features(a0: &This, a1: &quorate_protocols::workload::Block) { is!(<This>::count_features(a0, a1), u64); }
    fn features(a0: &This) { is!(<This>::features(a0), u64); }
    fn fits_messages(a0: &This, a1: usize) { is!(<This>::fits_messages(a0, a1), bool); }
    fn has_lone_scores(a0: &This) { is!(<This>::has_lone_scores(a0), bool); }
    fn needs_target(a0: &This) { is!(<This>::needs_target(a0), bool); }
    fn outputs(a0: &This) { is!(<This>::outputs(a0), usize); }
    fn passive(a0: &This) { let _: &dyn Iterator<Item = &quorate_protocols::workload::Block> = &<This>::passive(a0); }
    fn select_after(a0: &This) { is!(<This>::select_after(a0), Option<u32>); }
    fn shape(value: &This) { match value { This { blocks, holder, target, target_kind, identifiers, model, l2, selection, epochs, batch, learning_rate, momentum, labels, static_features, lone_changes, max_rows } => { is!(blocks, &Vec<quorate_protocols::workload::Block>); is!(holder, &quorate_protocols::ids::Name); is!(target, &String); is!(target_kind, &quorate_protocols::workload::TargetKind); is!(identifiers, &Vec<String>); is!(model, &quorate_protocols::workload::VerticalModel); is!(l2, &f64); is!(selection, &f64); is!(epochs, &u32); is!(batch, &u32); is!(learning_rate, &f64); is!(momentum, &f64); is!(labels, &quorate_protocols::workload::LabelPrivacy); is!(static_features, &bool); is!(lone_changes, &bool); is!(max_rows, &u64); } } }
    fn trees(a0: &This) { is!(<This>::trees(a0), Option<&quorate_protocols::workload::VerticalTrees>); }
    fn widest(a0: &This) { is!(<This>::widest(a0), u64); }
    fn with_trees(a0: This, a1: quorate_protocols::workload::VerticalTrees) { is!(<This>::with_trees(a0, a1), This); }
};
const _: () = { use quorate_protocols::workload::VerticalTrees as This;
    fn count(a0: &This) { is!(<This>::count(a0), u32); }
    fn shape(value: &This) { match value { This { trees, depth, learning_rate, l2, min_rows, row_share, lone_scores, trees_of } => { is!(trees, &u32); is!(depth, &u32); is!(learning_rate, &f64); is!(l2, &f64); is!(min_rows, &u32); is!(row_share, &f64); is!(lone_scores, &bool); is!(trees_of, &Option<quorate_protocols::json::Hex32>); } } }
};
const _: () = { use quorate_protocols::workload::WORKLOAD_TABLES as This;
    fn constant() { is!(&This, &&[quorate_protocols::workload::WorkloadTable]); }
};
const _: () = { use quorate_protocols::workload::WeightBounds as This;
    fn MOST() { is!(&<This>::MOST, &f64); }
    fn new(a0: f64, a1: Option<f64>) { is!(<This>::new(a0, a1), This); }
    fn shape(value: &This) { match value { This { max, max_positive, .. } => { is!(max, &f64); is!(max_positive, &Option<f64>); } } }
};
const _: () = { use quorate_protocols::workload::Workload as This;
    fn aligns_rows(a0: &This) { is!(<This>::aligns_rows(a0), bool); }
    fn charges(a0: &This) { is!(<This>::charges(a0), u32); }
    fn check(a0: &This) { is!(<This>::check(a0), Result<(), quorate_protocols::workload::WorkloadError>); }
    fn check_ring(a0: &This, a1: quorate_crypto::sum::Ring, a2: u64, a3: &quorate_crypto::fixed::FixedPoint) { is!(<This>::check_ring(a0, a1, a2, a3), Result<(), quorate_crypto::fixed::CodecError>); }
    fn clip(a0: &This) { is!(<This>::clip(a0), Option<f64>); }
    fn clipped_change(a0: &This) { is!(<This>::clipped_change(a0), Option<_>); }
    fn continued(a0: &This) { is!(<This>::continued(a0), Option<&quorate_protocols::workload::NextSpec>); }
    fn counts_rows(a0: &This) { is!(<This>::counts_rows(a0), bool); }
    fn distinct_rounds(a0: &This) { is!(<This>::distinct_rounds(a0), Vec<u32>); }
    fn erases_sums(a0: &This) { is!(<This>::erases_sums(a0), bool); }
    fn fills_gaps(a0: &This) { is!(<This>::fills_gaps(a0), bool); }
    fn fixes_code(a0: &This) { is!(<This>::fixes_code(a0), bool); }
    fn groups(a0: &This) { is!(<This>::groups(a0), u32); }
    fn has_margins(a0: &This) { is!(<This>::has_margins(a0), bool); }
    fn has_one_set(a0: &This) { is!(<This>::has_one_set(a0), bool); }
    fn has_reals(a0: &This) { is!(<This>::has_reals(a0), bool); }
    fn has_staggered_trees(a0: &This) { is!(<This>::has_staggered_trees(a0), bool); }
    fn held_out_fault(a0: &This) { is!(<This>::held_out_fault(a0), Option<&'static str>); }
    fn hold_out(a0: &mut This, a1: f64) { is!(<This>::hold_out(a0, a1), bool); }
    fn holds_out(a0: &This) { is!(<This>::holds_out(a0), bool); }
    fn is_fair(a0: &This) { is!(<This>::is_fair(a0), bool); }
    fn is_grouped(a0: &This) { is!(<This>::is_grouped(a0), bool); }
    fn is_newton(a0: &This) { is!(<This>::is_newton(a0), bool); }
    fn is_of_all(a0: &This) { is!(<This>::is_of_all(a0), bool); }
    fn is_robust(a0: &This) { is!(<This>::is_robust(a0), bool); }
    fn is_sealed(a0: &This) { is!(<This>::is_sealed(a0), bool); }
    fn judged_column(a0: &This) { is!(<This>::judged_column(a0), Option<&String>); }
    fn judges_model(a0: &This) { is!(<This>::judges_model(a0), bool); }
    fn layout_words(a0: &This) { is!(<This>::layout_words(a0), u64); }
    fn looks_at(a0: &This, a1: &This, a2: &quorate_protocols::model::ModelState) { is!(<This>::looks_at(a0, a1, a2), bool); }
    fn loss_before_round(a0: &This, a1: &quorate_protocols::payload::OpenedSum, a2: &quorate_crypto::fixed::FixedPoint) { is!(<This>::loss_before_round(a0, a1, a2), Option<f64>); }
    fn matches_names(a0: &This) { is!(<This>::matches_names(a0), bool); }
    fn max_abs(a0: &This) { is!(<This>::max_abs(a0), Option<u64>); }
    fn max_rows(a0: &This) { is!(<This>::max_rows(a0), u64); }
    fn max_table_rows(a0: &This) { is!(<This>::max_table_rows(a0), u64); }
    fn model_round(a0: &This, a1: u32) { is!(<This>::model_round(a0, a1), u32); }
    fn name(a0: &This) { is!(<This>::name(a0), &'static str); }
    fn named_values(a0: &This) { is!(<This>::named_values(a0), Vec<(&str, &[String])>); }
    fn needs_every_sum(a0: &This) { is!(<This>::needs_every_sum(a0), bool); }
    fn payload(a0: &This, a1: u32) { is!(<This>::payload(a0, a1), Option<quorate_protocols::payload::PayloadSpec>); }
    fn purpose(a0: &This, a1: u32) { is!(<This>::purpose(a0, a1), Option<quorate_protocols::workload::Purpose>); }
    fn real_target(a0: &This) { is!(<This>::real_target(a0), Option<&quorate_protocols::workload::RealTarget>); }
    fn rounds(a0: &This) { is!(<This>::rounds(a0), u32); }
    fn scaling(a0: &This) { is!(<This>::scaling(a0), Option<&std::collections::BTreeMap<String, quorate_protocols::workload::ColumnScaling>>); }
    fn schema(a0: &This) { is!(<This>::schema(a0), Option<&quorate_protocols::workload::Schema>); }
    fn settled(a0: This, a1: &quorate_protocols::workload::JobTerms) { is!(<This>::settled(a0, a1), This); }
    fn shape(value: &This) { match value { This::Sum { dim, rounds, max_abs } => { is!(dim, &u64); is!(rounds, &u32); is!(max_abs, &u64); } This::Train { 0: f0 } => { is!(f0, &quorate_protocols::workload::TrainSpec); } This::Tree { 0: f0 } => { is!(f0, &quorate_protocols::workload::TreeSpec); } This::Bayes { 0: f0 } => { is!(f0, &quorate_protocols::workload::BayesSpec); } This::Vertical { 0: f0 } => { is!(f0, &quorate_protocols::workload::VerticalSpec); } This::Payments { 0: f0 } => { is!(f0, &quorate_protocols::pv4fad::PaymentsJobSpec); } This::Evaluated { 0: f0 } => { is!(f0, &quorate_protocols::workload::EvaluatedSpec); } This::Average { 0: f0 } => { is!(f0, &quorate_protocols::workload::AverageSpec); } This::Stats { 0: f0 } => { is!(f0, &quorate_protocols::workload::StatsSpec); } This::Boost { 0: f0 } => { is!(f0, &quorate_protocols::workload::BoostSpec); } This::Tune { 0: f0 } => { is!(f0, &quorate_protocols::workload::TuneSpec); } This::Next { 0: f0 } => { is!(f0, &Box<quorate_protocols::workload::NextSpec>); } This::Evaluate { 0: f0 } => { is!(f0, &quorate_protocols::workload::EvaluateSpec); } This::Audit { 0: f0 } => { is!(f0, &quorate_protocols::workload::AuditSpec); } This::Fair { 0: f0 } => { is!(f0, &quorate_protocols::workload::FairSpec); } This::Robust { 0: f0 } => { is!(f0, &quorate_protocols::workload::RobustSpec); } This::Compare { 0: f0 } => { is!(f0, &quorate_protocols::workload::CompareSpec); } This::SumByName { 0: f0 } => { is!(f0, &quorate_protocols::workload::ByName<quorate_protocols::workload::SumSpec>); } This::AverageByName { 0: f0 } => { is!(f0, &quorate_protocols::workload::ByName<quorate_protocols::workload::AverageSpec>); } This::Histogram { 0: f0 } => { is!(f0, &quorate_protocols::workload::HistogramSpec); } This::FullAudit { 0: f0 } => { is!(f0, &quorate_protocols::workload::FullAuditSpec); } This::Scaled { 0: f0 } => { is!(f0, &quorate_protocols::workload::ScaledSpec); } } }
    fn table_key(a0: &This) { is!(<This>::table_key(a0), Option<&'static str>); }
    fn tells(a0: &This) { is!(<This>::tells(a0), String); }
    fn tells_at_once(a0: &This) { is!(<This>::tells_at_once(a0), bool); }
    fn tells_of_few(a0: &This) { is!(<This>::tells_of_few(a0), bool); }
    fn train(a0: &This) { is!(<This>::train(a0), Option<&quorate_protocols::workload::TrainSpec>); }
    fn trains_on_tables(a0: &This) { is!(<This>::trains_on_tables(a0), bool); }
    fn tuning(a0: &This) { is!(<This>::tuning(a0), Option<This>); }
    fn vector_len(a0: &This) { is!(<This>::vector_len(a0), Option<u64>); }
    fn whole(a0: &This) { is!(<This>::whole(a0), &This); }
    fn whole_round(a0: &This, a1: u32) { is!(<This>::whole_round(a0, a1), u32); }
    fn without_scaling(a0: &This) { is!(<This>::without_scaling(a0), This); }
};
const _: () = { use quorate_protocols::workload::WorkloadDefinition as This;
    fn shape(value: &This) { match value { This { summary, python_class, python_method, examples, documentation, .. } => { is!(summary, &&'static str); is!(python_class, &&'static str); is!(python_method, &&'static str); is!(examples, &&'static [(&'static str, &'static str)]); is!(documentation, &&'static str); } } }
};
const _: () = { use quorate_protocols::workload::WorkloadError as This;
    fn shape(value: &This) { match value { This::Bounds { what, got, min, max } => { is!(what, &&'static str); is!(got, &u64); is!(min, &u64); is!(max, &u64); } This::Real { 0: f0 } => { is!(f0, &&'static str); } This::Name { 0: f0 } => { is!(f0, &&'static str); } This::Parties { 0: f0 } => { is!(f0, &&'static str); } This::Missing { 0: f0 } => { is!(f0, &&'static str); } This::Excluded { 0: f0 } => { is!(f0, &&'static str); } This::Group { 0: f0 } => { is!(f0, &String); } This::Scaling { column, fault } => { is!(column, &String); is!(fault, &String); } This::Role { 0: f0, 1: f1 } => { is!(f0, &String); is!(f1, &&'static str); } This::Repeated { what, name } => { is!(what, &&'static str); is!(name, &String); } This::RealBounds { what, got, range, .. } => { is!(what, &&'static str); is!(got, &String); is!(range, &String); } _other => {} } }
};
const _: () = { use quorate_protocols::workload::WorkloadKind as This;
    fn shape(value: &This) { match value { This::Sum {} => {} This::Train {} => {} This::Tree {} => {} This::Bayes {} => {} This::Vertical {} => {} This::Payments {} => {} This::Average {} => {} This::Stats {} => {} This::Boost {} => {} This::Tune {} => {} This::Evaluate {} => {} This::Audit {} => {} } }
};
const _: () = { use quorate_protocols::workload::WorkloadTable as This;
    fn shape(value: &This) { match value { This { key, definition, add_schemas, .. } => { is!(key, &&'static str); is!(definition, &&'static quorate_protocols::workload::WorkloadDefinition); is!(add_schemas, &fn(&mut quorate_protocols::workload::NamedSchemas) -> String); } } }
};
const _: () = { use quorate_protocols::workload::add_schemas as This;
    // Not checked: fn add_schemas<T: _>(a0: &mut quorate_protocols::workload::NamedSchemas)
};
const _: () = { use quorate_runtime::kept::JobBlobs as This;
    fn erase(a0: &This, a1: quorate_client::store::Batch) { is!(<This>::erase(a0, a1), quorate_client::store::Batch); }
    fn new(a0: &quorate_client::store::Store, a1: &str) { is!(<This>::new(a0, a1), This); }
    fn put(a0: &This, a1: quorate_client::store::Batch, a2: &quorate_protocols::pv4fad::Keep) { is!(<This>::put(a0, a1, a2), quorate_client::store::Batch); }
};
const _: () = { use quorate_server::access::AccessSetup as This;
    fn shape(value: &This) { match value { This { enrolment, public_url, proxies, connections, tls, root, oidc, store, aggregator, backup_to, retain, .. } => { is!(enrolment, &Option<quorate_server::access::Enrolment>); is!(public_url, &Option<String>); is!(proxies, &Vec<_>); is!(connections, &Option<usize>); is!(tls, &Option<quorate_server::http::tls::TlsFiles>); is!(root, &Option<Vec<u8>>); is!(oidc, &Option<quorate_server::access::OidcSettings>); is!(store, &quorate_client::store::StoreOptions); is!(aggregator, &Option<quorate_client::invitations::KnownService>); is!(backup_to, &Vec<String>); is!(retain, &Option<std::time::Duration>); } } }
};
const _: () = { use quorate_server::access::Enrolment as This;
    fn shape(value: &This) { match value { This::Open {} => {} This::Invited {} => {} } }
};
const _: () = { use quorate_server::access::OPERATOR_TOKEN as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_server::access::OidcSettings as This;
    fn shape(value: &This) { match value { This { issuer, client, secret, scope, claim, roles } => { is!(issuer, &String); is!(client, &String); is!(secret, &Option<quorate_server::access::ClientSecret>); is!(scope, &String); is!(claim, &String); is!(roles, &Vec<(quorate_client::api::TokenRole, String)>); } } }
};
const _: () = { use quorate_server::access::ROOT_CERTIFICATE as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_server::aggregator::AggregatorConfig as This;
    fn shape(value: &This) { match value { This { tenant, store, authorities, access, limits } => { is!(tenant, &quorate_protocols::ids::Name); is!(store, &std::path::PathBuf); is!(authorities, &Vec<String>); is!(access, &quorate_server::http::Access); is!(limits, &quorate_server::http::Limits); } } }
};
const _: () = { use quorate_server::aggregator::limits as This;
    fn limits() { is!(This(), quorate_server::http::Limits); }
};
const _: () = { use quorate_server::aggregator::run as This;
    fn run(a0: quorate_server::aggregator::AggregatorConfig, a1: tokio::net::TcpListener, a2: impl std::future::Future<Output = ()>) { is!(output(This(a0, a1, a2)), anyhow::Result<()>); }
};
const _: () = { use quorate_server::aggregator::serve as This;
    fn serve(a0: quorate_server::aggregator::AggregatorConfig, a1: quorate_server::access::AccessSetup, a2: tokio::net::TcpListener, a3: impl std::future::Future<Output = ()>) { is!(output(This(a0, a1, a2, a3)), anyhow::Result<()>); }
};
const _: () = { use quorate_server::authority::AuthorityConfig as This;
    fn shape(value: &This) { match value { This { name, tenant, store, minima, aggregator, max_epsilon, access, limits } => { is!(name, &quorate_protocols::ids::Name); is!(tenant, &quorate_protocols::ids::Name); is!(store, &std::path::PathBuf); is!(minima, &quorate_protocols::job::AcceptanceMinimums); is!(aggregator, &Option<String>); is!(max_epsilon, &Option<f64>); is!(access, &quorate_server::http::Access); is!(limits, &quorate_server::http::Limits); } } }
};
const _: () = { use quorate_server::authority::recovery::Renewed as This;
    fn shape(value: &This) { match value { This { name, epoch, accounts_closed, parties } => { is!(name, &quorate_protocols::ids::Name); is!(epoch, &u32); is!(accounts_closed, &bool); is!(parties, &usize); } } }
};
const _: () = { use quorate_server::authority::recovery::open_accounts as This;
    fn open_accounts(a0: &quorate_client::store::Store, a1: &[quorate_client::accountant::Books], a2: &quorate_client::accountant::Books) { is!(output(This(a0, a1, a2)), anyhow::Result<()>); }
};
const _: () = { use quorate_server::authority::recovery::recover as This;
    fn recover(a0: &quorate_client::store::Store, a1: Option<&[u8]>, a2: Option<quorate_protocols::ids::Name>) { is!(output(This(a0, a1, a2)), anyhow::Result<quorate_server::authority::recovery::Renewed>); }
};
const _: () = { use quorate_server::authority::recovery::rotate as This;
    fn rotate(a0: &quorate_client::store::Store, a1: Option<quorate_protocols::ids::Name>) { is!(output(This(a0, a1)), anyhow::Result<quorate_server::authority::recovery::Renewed>); }
};
const _: () = { use quorate_server::authority::run as This;
    fn run(a0: quorate_server::authority::AuthorityConfig, a1: tokio::net::TcpListener, a2: impl std::future::Future<Output = ()>) { is!(output(This(a0, a1, a2)), anyhow::Result<()>); }
};
const _: () = { use quorate_server::authority::serve as This;
    fn serve(a0: quorate_server::authority::AuthorityConfig, a1: quorate_server::access::AccessSetup, a2: tokio::net::TcpListener, a3: impl std::future::Future<Output = ()>) { is!(output(This(a0, a1, a2, a3)), anyhow::Result<()>); }
};
const _: () = { use quorate_server::commands::Cli as This;
    fn is_party(a0: &This) { is!(<This>::is_party(a0), bool); }
    fn is_service(a0: &This) { is!(<This>::is_service(a0), bool); }
};
const _: () = { use quorate_server::commands::ExitStatus as This;
    fn shape(value: &This) { match value { This::Success {} => {} This::Failure {} => {} This::Usage {} => {} } }
};
const _: () = { use quorate_server::commands::expand as This;
    fn expand(a0: Vec<std::ffi::OsString>) { is!(This(a0), anyhow::Result<Vec<std::ffi::OsString>>); }
};
const _: () = { use quorate_server::commands::run as This;
    fn run(a0: quorate_server::commands::Cli) { is!(output(This(a0)), anyhow::Result<()>); }
};
const _: () = { use quorate_server::driver::Done as This;
    fn answer<W>(a0: &This<W>) { is!(<This<W>>::answer(a0), Result<&quorate_protocols::round::messages::Message, quorate_server::driver::Failure>); }
    fn shape<W>(value: &This<W>) { match value { This { sends, work } => { is!(sends, &Vec<(quorate_protocols::machine::Peer, quorate_protocols::round::messages::Message)>); is!(work, &Vec<W>); } } }
};
const _: () = { use quorate_server::driver::Driver as This;
    fn create<M: quorate_protocols::stored::Stored + Send + 'static, W: Send + Sync + 'static>(a0: &std::sync::Arc<This<M>>, a1: quorate_crypto::merkle::Hash, a2: impl FnOnce(Option<M>, &mut quorate_protocols::machine::Context<'_>) -> quorate_server::driver::Transition<M, W> + Send + 'static) { is!(output(<This<M>>::create::<W>(a0, a1, a2)), Result<quorate_server::driver::Done<W>, quorate_server::driver::Failure>); }
    fn epoch<M: quorate_protocols::stored::Stored + Send + 'static>(a0: &This<M>) { is!(<This<M>>::epoch(a0), u32); }
    fn forget<M: quorate_protocols::stored::Stored + Send + 'static>(a0: &This<M>, a1: &quorate_crypto::merkle::Hash) { is!(<This<M>>::forget(a0, a1), ()); }
    fn identity<M: quorate_protocols::stored::Stored + Send + 'static>(a0: &This<M>) { is!(<This<M>>::identity(a0), &quorate_crypto::keys::Identity); }
    fn jobs<M: quorate_protocols::stored::Stored + Send + 'static>(a0: &This<M>) { is!(output(<This<M>>::jobs(a0)), Result<Vec<quorate_crypto::merkle::Hash>, quorate_client::store::StoreError>); }
    fn log_refusal<M: quorate_protocols::stored::Stored + Send + 'static>(a0: &This<M>, a1: &quorate_crypto::merkle::Hash, a2: &quorate_protocols::rejection::Rejection) { is!(output(<This<M>>::log_refusal(a0, a1, a2)), Result<(), quorate_client::store::StoreError>); }
    fn new<M: quorate_protocols::stored::Stored + Send + 'static>(a0: quorate_client::store::Store, a1: quorate_client::engine::StoredIdentity, a2: &'static str, a3: quorate_protocols::ids::Name) { is!(<This<M>>::new(a0, a1, a2, a3), This<M>); }
    fn read<M: quorate_protocols::stored::Stored + Send + 'static, T>(a0: &This<M>, a1: &quorate_crypto::merkle::Hash, a2: impl FnOnce(&M) -> T) { is!(output(<This<M>>::read::<T>(a0, a1, a2)), Result<T, quorate_server::driver::Failure>); }
    fn shared_identity<M: quorate_protocols::stored::Stored + Send + 'static>(a0: &This<M>) { is!(<This<M>>::shared_identity(a0), std::sync::Arc<quorate_crypto::keys::Identity>); }
    fn step<M: quorate_protocols::stored::Stored + Send + 'static, W: Send + Sync + 'static>(a0: &std::sync::Arc<This<M>>, a1: quorate_crypto::merkle::Hash, a2: impl FnOnce(M, &mut quorate_protocols::machine::Context<'_>) -> quorate_server::driver::Transition<M, W> + Send + 'static) { is!(output(<This<M>>::step::<W>(a0, a1, a2)), Result<quorate_server::driver::Done<W>, quorate_server::driver::Failure>); }
    fn step_about<M: quorate_protocols::stored::Stored + Send + 'static, W: Send + Sync + 'static>(a0: &std::sync::Arc<This<M>>, a1: quorate_crypto::merkle::Hash, a2: Vec<quorate_protocols::stored::Record>, a3: impl FnOnce(M, &mut quorate_protocols::machine::Context<'_>) -> quorate_server::driver::Transition<M, W> + Send + 'static) { is!(output(<This<M>>::step_about::<W>(a0, a1, a2, a3)), Result<quorate_server::driver::Done<W>, quorate_server::driver::Failure>); }
    fn step_unseen<M: quorate_protocols::stored::Stored + Send + 'static, W: Send + Sync + 'static, S: PartialEq + 'static>(a0: &std::sync::Arc<This<M>>, a1: quorate_crypto::merkle::Hash, a2: fn(&M) -> Option<S>, a3: impl FnOnce(M, &mut quorate_protocols::machine::Context<'_>) -> quorate_server::driver::Transition<M, W> + Send + 'static) { is!(output(<This<M>>::step_unseen::<W, S>(a0, a1, a2, a3)), Result<quorate_server::driver::Done<W>, quorate_server::driver::Failure>); }
    fn store<M: quorate_protocols::stored::Stored + Send + 'static>(a0: &This<M>) { is!(<This<M>>::store(a0), &quorate_client::store::Store); }
    fn watch<M: quorate_protocols::stored::Stored + Send + 'static>(a0: &This<M>, a1: &quorate_crypto::merkle::Hash) { is!(output(<This<M>>::watch(a0, a1)), Result<tokio::sync::watch::Receiver<()>, quorate_server::driver::Failure>); }
    fn with_ledgers<M: quorate_protocols::stored::Stored + Send + 'static>(a0: This<M>, a1: std::sync::Arc<quorate_client::accountant::Accountant>) { is!(<This<M>>::with_ledgers(a0, a1), This<M>); }
};
const _: () = { use quorate_server::driver::Failure as This;
    fn is_unknown_job(a0: &This) { is!(<This>::is_unknown_job(a0), bool); }
    fn shape(value: &This) { match value { This::Refused { 0: f0 } => { is!(f0, &quorate_protocols::rejection::Rejection); } This::Bug { 0: f0 } => { is!(f0, &quorate_protocols::machine::Bug); } This::Store { 0: f0 } => { is!(f0, &quorate_client::store::StoreError); } This::Unreadable { 0: f0 } => { is!(f0, &quorate_crypto::merkle::Hash); } This::Interrupted {} => {} } }
};
const _: () = { use quorate_server::driver::Transition as This;
    fn alias<M, W>(value: &(Result<(M, Vec<quorate_protocols::machine::Output<quorate_protocols::round::messages::Message, W>>, quorate_client::store::Batch), quorate_server::driver::Failure>)) { is!(value, &This<M, W>); }
};
const _: () = { use quorate_server::driver::culprit_text as This;
    fn culprit_text(a0: &quorate_protocols::rejection::Culprit) { is!(This(a0), String); }
};
const _: () = { use quorate_server::driver::parse_hash as This;
    fn parse_hash(a0: &str) { is!(This(a0), Option<quorate_crypto::merkle::Hash>); }
};
const _: () = { use quorate_server::http::Access as This;
    fn shape(value: &This) { match value { This::Loopback {} => {} This::Anyone {} => {} } }
};
const _: () = { use quorate_server::http::Door as This;
    fn alias(value: &(quorate_server::http::PeerFilter)) { is!(value, &This); }
};
const _: () = { use quorate_server::http::HttpCaller as This;
    fn shape(value: &This) { match value { This { addr } => { is!(addr, &std::net::SocketAddr); } } }
};
const _: () = { use quorate_server::http::Limits as This;
    fn shape(value: &This) { match value { This { connections, requests, body_bytes, header_bytes, headers, header_timeout, request_timeout, write_timeout, drain } => { is!(connections, &usize); is!(requests, &usize); is!(body_bytes, &usize); is!(header_bytes, &usize); is!(headers, &usize); is!(header_timeout, &std::time::Duration); is!(request_timeout, &std::time::Duration); is!(write_timeout, &std::time::Duration); is!(drain, &std::time::Duration); } } }
};
const _: () = { use quorate_server::http::PeerFilter as This;
    fn new(a0: quorate_server::http::Access) { is!(<This>::new(a0, any::<&[_]>()), This); }
    fn taking(a0: This, a1: usize) { is!(<This>::taking(a0, a1), This); }
};
const _: () = { use quorate_server::http::Problem as This;
    fn code(a0: &This) { is!(<This>::code(a0), &'static str); }
    fn detail(a0: &This) { is!(<This>::detail(a0), &str); }
    fn internal(a0: &dyn std::fmt::Display) { is!(<This>::internal(a0), This); }
    fn new(a1: &'static str, a2: impl Into<String>) { is!(<This>::new(any::<_>(), a1, a2), This); }
    fn retry_after(a0: This, a1: u32) { is!(<This>::retry_after(a0, a1), This); }
    fn status(a0: &This) { is!(<This>::status(a0), _); }
    fn with(a0: This, a1: &str, a2: impl Into<serde_json::Value>) { is!(<This>::with(a0, a1, a2), This); }
};
const _: () = { use quorate_server::http::Readiness as This;
    fn always() { is!(<This>::always(), This); }
    fn new<F>(a0: impl Fn() -> F + Send + Sync + 'static) where F: std::future::Future<Output = Option<String>> + Send + 'static { is!(<This>::new::<F>(a0), This); }
};
const _: () = { use quorate_server::http::Server as This;
    fn behind(a0: This, a1: quorate_server::http::PeerFilter) { is!(<This>::behind(a0, a1, any::<std::sync::Arc<_>>()), This); }
    fn new(a0: tokio::net::TcpListener, a2: quorate_server::http::Limits) { is!(<This>::new(a0, any::<_>(), a2), This); }
    fn run(a0: This, a1: impl std::future::Future<Output = ()>) { is!(output(<This>::run(a0, a1)), ()); }
};
const _: () = { use quorate_server::http::app as This;
    fn app(a1: &quorate_server::http::Limits, a2: impl Into<quorate_server::http::PeerFilter>, a3: quorate_server::http::Readiness) { is!(This(any::<_>(), a1, a2, a3), _); }
};
const _: () = { use quorate_server::http::blob::chunk_response as This;
    fn chunk_response(a0: &quorate_client::blob::BlobReader, a1: u64) { is!(output(This(a0, a1)), quorate_server::http::problem::Answer); }
};
const _: () = { use quorate_server::http::blob::leaves_response as This;
    fn leaves_response(a0: &quorate_client::blob::Blob) { is!(This(a0), _); }
};
const _: () = { use quorate_server::http::blob::missing_response as This;
    fn missing_response(a0: &quorate_client::blob::PartialUpload) { is!(This(a0), _); }
};
const _: () = { use quorate_server::http::blob::receive_chunk as This;
    fn receive_chunk(a0: &quorate_client::blob::PartialUpload, a1: u64) { is!(output(This(a0, a1, any::<_>())), quorate_server::http::problem::Answer<_>); }
};
const _: () = { use quorate_server::http::blob::receive_opening as This;
    fn receive_opening(a1: usize, a2: u64) { is!(output(This(any::<_>(), a1, a2)), quorate_server::http::problem::Answer<quorate_client::blob::UploadStart>); }
};
const _: () = { use quorate_server::http::blob::receive_whole as This;
    fn receive_whole(a1: usize) { is!(output(This(any::<_>(), a1)), quorate_server::http::problem::Answer<quorate_client::blob::UploadStart>); }
};
const _: () = { use quorate_server::http::limits::body_limit as This;
    fn body_limit(a0: usize) { is!(This(a0), _); }
};
const _: () = { use quorate_server::http::limits::collect as This;
    fn collect(a1: usize, a2: std::time::Duration) { is!(output(This(any::<_>(), a1, a2)), Result<_, quorate_server::http::Problem>); }
};
const _: () = { use quorate_server::http::observe::LogFormat as This;
    fn shape(value: &This) { match value { This::Pretty {} => {} This::Json {} => {} } }
};
const _: () = { use quorate_server::http::observe::METRICS as This;
    fn constant() { is!(&This, &&[quorate_server::http::observe::MetricDefinition]); }
};
const _: () = { use quorate_server::http::observe::MetricDefinition as This;
    fn shape(value: &This) { match value { This { name, kind, labels, help, .. } => { is!(name, &&'static str); is!(kind, &quorate_server::http::observe::MetricKind); is!(labels, &&'static [&'static str]); is!(help, &&'static str); } } }
};
const _: () = { use quorate_server::http::observe::MetricKind as This;
    fn shape(value: &This) { match value { This::Counter {} => {} This::Gauge {} => {} This::Histogram {} => {} } }
};
const _: () = { use quorate_server::http::observe::REQUEST_ID as This;
    fn constant() { is!(&This, &_); }
};
const _: () = { use quorate_server::http::observe::end_logs as This;
    fn end_logs() { is!(This(), ()); }
};
const _: () = { use quorate_server::http::observe::init_logs as This;
    fn init_logs(a0: quorate_server::http::observe::LogFormat, a1: &str) { is!(This(a0, a1), anyhow::Result<()>); }
};
const _: () = { use quorate_server::http::problem::Answer as This;
    fn alias<T>(value: &(Result<T, quorate_server::http::Problem>)) { is!(value, &This<T>); }
};
const _: () = { use quorate_server::http::problem::PROBLEM_JSON as This;
    fn constant() { is!(&This, &&str); }
};
const _: () = { use quorate_server::http::serve::hangups as This;
    fn hangups() { is!(This(), _); }
};
const _: () = { use quorate_server::http::serve::signals as This;
    fn signals() { is!(This(), _); }
};
const _: () = { use quorate_server::http::tls::Tls as This;
    fn config(a0: &This) { is!(<This>::config(a0), anyhow::Result<std::sync::Arc<_>>); }
    fn days_left(a0: &This) { is!(<This>::days_left(a0), Option<i64>); }
    fn keep(a0: &This) { is!(output(<This>::keep(a0)), ()); }
    fn open(a0: &quorate_client::store::Store, a1: &str, a2: Vec<String>, a3: Option<quorate_server::http::tls::TlsFiles>) { is!(output(<This>::open(a0, a1, a2, a3)), anyhow::Result<This>); }
    fn root(a0: &This) { is!(<This>::root(a0), Option<Vec<u8>>); }
};
const _: () = { use quorate_server::http::tls::TlsFiles as This;
    fn shape(value: &This) { match value { This { cert, key } => { is!(cert, &std::path::PathBuf); is!(key, &std::path::PathBuf); } } }
};
const _: () = { use quorate_server::http::tls::certificates as This;
    fn certificates(a0: &std::path::Path) { is!(This(a0), anyhow::Result<Vec<_>>); }
};
const _: () = { use quorate_server::http::tls::hostname as This;
    fn hostname() { is!(This(), Option<String>); }
};
const _: () = { use quorate_server::http::tls::not_after as This;
    fn not_after() { is!(This(any::<&_>()), Option<i64>); }
};
const _: () = { use quorate_server::http::tls::own_names as This;
    fn own_names(a0: std::net::IpAddr, a1: Option<&str>) { is!(This(a0, a1), Vec<String>); }
};
