//! What a party still waits for.

use quorate_crypto::sum::Label;

use super::{
    BatchStep, FeatureUpload, VerticalPartyJob, VerticalPartyOutput, VerticalPartyWork, send,
};
use crate::fedv::features_label;
use crate::fedv::messages::VerticalMessage;
use crate::machine::{Output, Peer};
use crate::wire::message::Message;

impl VerticalPartyJob {
    /// What the stored machine still has to send or to compute.
    #[must_use]
    pub fn requests(&self) -> Vec<VerticalPartyOutput> {
        let mut outputs = self.stored_requests();
        outputs.extend(self.batch_requests());
        outputs
    }

    /// The label of stored features, of a job that has them sent once.
    #[must_use]
    pub fn features_label(&self) -> Label {
        features_label(&self.manifest().hash(), &self.ready.order)
    }

    pub(super) fn stored_requests(&self) -> Vec<VerticalPartyOutput> {
        match &self.stored {
            Some(FeatureUpload { nonce, header: None, .. }) => {
                let (label, nonce, holder) = (self.features_label(), *nonce, self.holder.clone());
                vec![Output::Work(VerticalPartyWork::EncryptFeatures { label, nonce, holder })]
            }
            Some(FeatureUpload { header: Some(header), received: false, .. }) => {
                let message = Message::Submit(header.clone());
                vec![Output::Send { to: Peer::Aggregator, message }]
            }
            _ => Vec::new(),
        }
    }

    pub(super) fn batch_requests(&self) -> Vec<VerticalPartyOutput> {
        let (Some(epoch), Some(working)) = (&self.epoch, &self.working) else {
            return Vec::new();
        };
        let (epoch, fields) = (epoch.mixed.clone(), working.open.fields);
        match &working.step {
            BatchStep::Waiting => Vec::new(),
            BatchStep::Sealing { nonce } => {
                vec![Output::Work(VerticalPartyWork::Encrypt { epoch, fields, nonce: *nonce })]
            }
            BatchStep::Submitted { header, received, .. } => {
                let to = Peer::Aggregator;
                let message = Message::Submit(header.clone());
                if *received { Vec::new() } else { vec![Output::Send { to, message }] }
            }
            BatchStep::Applying { nonce, gradient } => {
                let (nonce, gradient) = (*nonce, gradient.clone());
                vec![Output::Work(VerticalPartyWork::Apply { epoch, fields, nonce, gradient })]
            }
            BatchStep::Opening { freeze, keys } => {
                let (freeze, keys) = (freeze.clone(), keys.clone());
                vec![Output::Work(VerticalPartyWork::Open { epoch, freeze, fields, keys })]
            }
            BatchStep::Asked { asks, .. } => {
                asks.iter().map(|ask| send(VerticalMessage::ProductAsk(ask.clone()))).collect()
            }
            BatchStep::Combining { freeze, keys, products } => {
                vec![Output::Work(VerticalPartyWork::Combine {
                    epoch,
                    freeze: freeze.clone(),
                    fields,
                    score_keys: keys.clone(),
                    product_keys: products.clone(),
                })]
            }
            BatchStep::Answered { gradients } => gradients
                .iter()
                .map(|gradient| send(VerticalMessage::Gradient(gradient.clone())))
                .collect(),
            BatchStep::Scored { scored } => vec![send(VerticalMessage::Scored(scored.clone()))],
        }
    }
}
