//! Labels of payments from encrypted flags: the label-only mode of PV4FAD, on the crate `tfhe`.
//!
//! **Licence.** `tfhe` and its sibling crates are BSD-3-Clause-Clear, without a patent grant: commercial
//! use needs a paid patent licence from their owner, Zama. This crate therefore stands alone, outside the
//! main workspace, with a binary of its own.
//!
//! # The protocol
//! A payment network has trained a forest with its banks and wants the label of a payment: is its score,
//! which depends on what the banks of its two accounts know, at least a threshold? Since the network knows
//! everything else about the payment, the forest collapses to a table from the pair of the two banks' classes to a
//! label ([`table::AnswerTable`]). Three roles look it up under encryption:
//!
//! | message | from, to | carries |
//! |---|---|---|
//! | public key, evaluation key | key holder to banks and network | once per key; whether it opens labels or scores |
//! | [`FlagAsk`](wire::MessageKind::FlagAsk) | network to bank | accounts, and names of payees |
//! | [`FlagAnswer`](wire::MessageKind::FlagAnswer) | bank to network | their classes under the public key |
//! | [`OpenAsk`](wire::MessageKind::OpenAsk) | network to key holder | per payment a ciphertext of label XOR mask |
//! | [`Opened`](wire::MessageKind::Opened) | key holder to network | the masked labels |
//!
//! The network adds the two classes to a number of their pair and applies one programmable bootstrap whose
//! table is that of the payment with the mask in it: OR, forest, threshold and XOR are one look-up. The same
//! with 16 answers opens the index of a score among the payment's scores, masked modulo 16. A key opens the one or
//! the other, as its name binds, so a bank knows which before it answers.
//!
//! # Security
//! [`CARD`] says what each role learns; `tfhe/README.md` says why. In short: **the key holder
//! must not collude with the network**, together they read every flag; and the network must follow the protocol, since
//! nothing proves to the key holder what a ciphertext is: 918 labels of a network that deviates are the secret key
//! ([`parameters::KEY_BITS`]), so the program uses each key for at most 128. In this library, messages have no
//! signatures of their own: each must travel over a channel that authenticates both ends, and that from bank to
//! network must be sealed, because whoever shows a flag answer to the key holder's key reads it.
//!
//! The crate `tfhe` does not wipe its memory: key generation leaves copies of the secret key behind in the
//! memory of its process, encryption leaves classes. The key holder makes keys in a process that should end then, and
//! decrypts in another, with its own code on a wiped key.
//!
//! # Source
//! TFHE: Chillotti, Gama, Georgieva, Izabachene (J. Cryptology 2020). Compact public keys: Joye (ePrint
//! 2023/603). Collapsing the forest to a table, masked openings and flooding are our own.

#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::indexing_slicing))]

pub mod bank;
mod evaluation;
pub mod holder;
mod journal;
pub mod network;
pub mod parameters;
#[doc(hidden)]
pub mod roles;
pub mod table;
pub mod wire;

#[cfg(test)]
mod tests;

use quorate_protocols::security_properties::{Guarantee, SecurityProperties};

/// The sentence that whoever runs this must have read.
pub const PATENT_NOTICE: &str = "tfhe (BSD-3-Clause-Clear) grants no patent licence: commercial use needs a paid patent licence \
     from its owner, Zama";

/// What the protocol promises.
pub const CARD: SecurityProperties = SecurityProperties {
    protocol: "PV4FAD (arXiv 2310.19304), label-only mode on TFHE: flags encrypted under a public key, one \
               programmable bootstrap per payment, and masked decryption by a single key holder",
    phase: "inference with a fraud forest on a network's payments and the banks' account flags",
    guarantees: &[
        Guarantee {
            role: "network",
            learns: "the label of every payment that it queries, or the score if the key is for scores. If the \
                     entries of a payment's table differ, the answer also reveals information about the classes of \
                     the two accounts. The network learns no other flag as long as it follows the protocol.",
        },
        Guarantee {
            role: "bank",
            learns: "which of its accounts are queried and when, and the names of the payees. A bank learns no \
                     label, score or table, and no flag of another bank.",
        },
        Guarantee {
            role: "key holder",
            learns: "the ID, the number of rows and the time of each query, and masked answers that are uniformly \
                     random. The key holder learns no account, table or bank. It could use the noise in a \
                     ciphertext to distinguish two tables or flags, with an advantage below 2^-12 per label and \
                     2^-9 per score. This advantage accumulates over queries.",
        },
        Guarantee {
            role: "bank with the key holder",
            learns: "both views, linked by query ID: when results for each of the bank's accounts were decrypted, \
                     and how many other rows the query had. Regardless of the ciphertext lists that the bank sent, \
                     they learn no label, no table and no flag of another bank. The only exception is the \
                     ciphertext noise described for the key holder.",
        },
    ],
    utility: "Every label and score is bit-for-bit equal to that of the plaintext forest. A bootstrap fails with \
              probability below 2^-128. Each payment needs one bootstrap. A bank uploads 16 kB per side and query, \
              plus 8 bytes per flag. The key holder receives 8 kB per payment.",
    leakage: "A label reveals to the network whatever its table implies about the classes. Two targeted labels \
              reveal an account's class, and one targeted score reveals the classes of both accounts. Each bank \
              limits the number of bits per account, and the key holder limits the bits per key and per time \
              window. These limits and their journals restrict such queries as long as the network follows the \
              protocol.",
    assumptions: &[
        "The key holder and the network do not collude. Together they can decrypt every flag.",
        "The network follows the protocol. With a crafted ciphertext, it can decrypt one bit (four with a key for \
         scores) of the secret key or of any encrypted flag that it holds. It can do so as often as it likes. 918 \
         such bits reveal the whole key, and each bit before that costs about a seventh of a bit of the key's \
         128-bit security. The key holder's total limit therefore protects only a key that decrypts at most a few \
         hundred payments, as the keys of the program do. Beyond that, the network is trusted. The journals show the number of decryptions, but \
         nothing detects this attack.",
        "The key holder generates its keys correctly and decrypts truthfully. A crafted evaluation key can cancel \
         masks or falsify answers, and the key holder can flip any label that it decrypts.",
        "There are no proofs about plaintexts, so a bank that sends false or malformed flags is not detected. Such \
         a bank corrupts only the answers for its own payments, and its flags reveal nothing to the key holder.",
        "Channels authenticate both ends, and hide the banks' encrypted flags from the key holder.",
        "Every store is durable. No store is rolled back without its process's knowledge, or copied together with \
         its journal.",
        PATENT_NOTICE,
    ],
};
