//! Tests the method by accounts against a lying network and lost banks, and both methods against the training in the clear.

use quorate_protocols::internal::count_in_clear;
use quorate_protocols::pv4fad::bank::Accounts;

use super::*;

fn make_terms() -> PaymentsTerms {
    with(terms(4, 3), |figures| {
        (figures.rows_per_account, figures.trees, figures.cells) = (0, 1, 4)
    })
}

/// Returns a job in which each of so many random payments gives a row of one side.
fn make_job(terms: PaymentsTerms, rows: usize) -> Sim {
    let (accounts, mut made, mut cells) = payments(&terms, rows, 5);
    for (row, payment) in made.iter_mut().enumerate() {
        payment.accounts[1 - row % 2].account.clear();
        cells.leaves[0][row] = u16::from(row % 2 == 1);
    }
    Sim::with(terms, accounts, made, cells, 0)
}

/// Returns a job whose rows are these sides of accounts at these banks, in the cell of the anomalous ones.
fn make_listed(rows: &[(u32, usize, String)]) -> Sim {
    let terms = make_terms();
    let (mut accounts, _, mut cells) = payments(&terms, rows.len(), 5);
    for ledger in accounts.values_mut() {
        ledger.0.extend(
            [("hard", 2), ("clean", 0)].map(|(own, flag)| (own.into(), (flag, String::new()))),
        );
    }
    let row = |(number, side, account): &(u32, usize, String)| {
        let mut both = [(); 2].map(|()| Account { account: String::new(), name: String::new() });
        both[*side].account.clone_from(account);
        PaymentSides { banks: [bank(*number), bank(*number)], accounts: both }
    };
    cells.leaves[0] = rows.iter().map(|row| u16::from(row.1 == 1)).collect();
    cells.labels.fill(true);
    Sim::with(terms, accounts, rows.iter().map(row).collect(), cells, 0)
}

#[test]
fn a_flag_counts_in_one_row_as_payer_and_two_as_payee_which_the_noise_covers() {
    let mut rows =
        Vec::from_iter((0..10).map(|row| (0, row % 2, format!("hard{}", " ".repeat(row)))));
    rows.extend((1..4).map(|number| (number, 0, "clean".to_owned())));
    let mut sim = make_listed(&rows);
    sim.run();
    let counts = sim.network.counts().unwrap();
    assert_eq!(counts, [0, 0, 1, 1, 0, 0, 2, 2]);
    let moved = counts.iter().map(|count| count * count).sum::<i64>() as f64;
    let noisy = with(make_terms(), |figures| figures.noise = Some(noise(100.0)));
    assert!((noisy.sigma().unwrap() / 100.0 - moved.sqrt()).abs() < 1e-3, "{:?}", noisy.sigma());
}

#[test]
fn the_authority_keeps_each_row_on_its_side_and_takes_no_input() {
    let mut sim = make_job(make_terms(), 24);
    sim.run();
    let honest = evidence(&sim);
    assert!(resum(&sim, &honest, true).is_ok());
    let (at, place) = first_row(&honest);
    type Change = fn(&mut CellSumEvidence, usize);
    let changes: [(Change, Code); 4] = [
        (
            |part, place| {
                if let CellSumEvidence::Beneficiary { cells, .. } = part {
                    cells[place] ^= 2
                }
            },
            Code::WrongLabel,
        ),
        (
            |part, place| {
                if let CellSumEvidence::Beneficiary { cells, .. } = part {
                    cells[place] = 4
                }
            },
            Code::WrongLength,
        ),
        (
            |part, _| {
                if let CellSumEvidence::Beneficiary { inputs, .. } = part {
                    inputs.resize(8 * 128, 0)
                }
            },
            Code::WrongLength,
        ),
        (
            |own, _| {
                if let CellSumEvidence::Beneficiary { rows, part, .. } = own.clone() {
                    *own = CellSumEvidence::Ordering { rows, part }
                }
            },
            Code::WrongLength,
        ),
    ];
    for (change, code) in changes {
        let mut wrong = honest.clone();
        change(&mut wrong[at], place);
        let rejection = resum(&sim, &wrong, true).unwrap_err();
        assert_eq!((rejection.code, rejection.culprits), (code, vec![network()]));
    }
    // A bank that took inputs would copy another account's ciphertext into all its rows.
    let mut sim = make_job(make_terms(), 24);
    sim.tamper = Some(Box::new(|from, to, message| {
        if let (RelayedMessage::FlagAsk(ask), true) = (message, *to == bank(0)) {
            again(ask, from, |ask| ask.inputs = vec![0; 8 * 128]);
        }
    }));
    sim.run();
    assert_eq!(sim.codes()[0], ("bank-0".to_owned(), "WRONG_LENGTH".to_owned()));
}

#[test]
fn a_lost_bank_costs_only_its_own_rows_and_too_few_banks_open_nothing() {
    let rows = Vec::from_iter((0..8).map(|row| (row / 2, row as usize % 2, "hard".to_owned())));
    for (lost, expected) in [(0, Some(4)), (1, Some(3)), (2, None)] {
        let mut sim = make_listed(&rows);
        sim.leaves_at.extend((0..lost).map(|number| (bank(number), "FlagAsk")));
        sim.run();
        let counts = expected.map(|banks| [0, 0, banks, banks, 0, 0, banks, banks]);
        assert_eq!(sim.network.counts(), counts.as_ref().map(|own| &own[..]), "{lost}");
    }
}

#[test]
fn a_bank_pays_with_its_first_flags_even_if_it_is_never_asked_for_noise() {
    let mut sim = make_job(with(make_terms(), |figures| figures.noise = Some(noise(2.0))), 24);
    sim.leaves_at.insert(bank(3), "NoiseAsk");
    sim.run();
    assert_eq!(sim.network.phase(), VersionPhase::Trained);
    let mut payers = Vec::from_iter(sim.charges.iter().map(|(role, _)| role.as_str()));
    payers.sort_unstable();
    assert_eq!(payers, ["authority", "bank-0", "bank-1", "bank-2", "bank-3"]);
}

#[test]
fn the_training_in_the_clear_gives_the_roles_counts_where_no_limit_chooses_among_rows() {
    let rows = [(0, 0, "hard"), (1, 1, "hard"), (1, 1, "hard"), (2, 1, "unknown"), (3, 0, "clean")];
    let by_accounts =
        make_listed(&rows.map(|(bank, side, account)| (bank, side, account.to_owned())));
    for mut sim in [by_accounts, sim()] {
        sim.run();
        let banks =
            sim.ledgers.iter().map(|(bank, own)| (bank.clone(), own as &dyn Accounts)).collect();
        let plain = count_in_clear(&sim.job, &banks, &sim.payments, &sim.cells, [1; 32]).unwrap();
        assert_eq!(sim.network.counts(), Some(&plain[..]));
    }
}
