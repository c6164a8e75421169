//! The README's models, which are trained once for all tests of scoring and of messages.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::sync::LazyLock;

use quorate_tests::testbed::{Testbed, text};

use super::test_program;
use super::two_commands::{copy_examples, read_command};

/// The text of a `model.html` that each training finds in its folder.
pub(super) const EARLIER_REPORT: &str = "earlier";

pub(super) static VERTICAL_LINEAR: LazyLock<TrainedModel> = LazyLock::new(|| {
    TrainedModel::train(&copy_examples(), &format!("{} --json", read_command("FedV")))
});

pub(super) static VERTICAL_TREES: LazyLock<TrainedModel> = LazyLock::new(|| {
    let command = read_command("FedV").replace("--model logistic", "--rounds 19 --json");
    TrainedModel::train(&copy_examples(), &command)
});

pub(super) static PAYMENTS: LazyLock<TrainedModel> = LazyLock::new(|| {
    let command = read_command("PV4FAD").replace("payments/", "");
    let command = command.replace("bank?.csv", "bank1.csv bank2.csv bank3.csv");
    TrainedModel::train(&super::payments::copy_examples(), &command)
});

/// A folder after `quorate train`, and the command's outputs.
pub(super) struct TrainedModel {
    files: BTreeMap<OsString, Vec<u8>>,
    pub(super) stdout: String,
    pub(super) stderr: String,
}

impl TrainedModel {
    fn train(world: &Testbed, command: &str) -> Self {
        world.write("model.html", EARLIER_REPORT);
        let done = world.attempt(command);
        let stderr = text(&done.stderr);
        assert!(done.status.success(), "{command}: {stderr}");
        let mut files = BTreeMap::new();
        for file in world.folder().read_dir().unwrap() {
            let file = file.unwrap();
            files.insert(file.file_name(), std::fs::read(file.path()).unwrap());
        }
        Self { files, stdout: text(&done.stdout), stderr }
    }

    /// Returns a testbed with the tables and `model.json`, which the test may change.
    pub(super) fn copy_folder(&self) -> Testbed {
        let world = Testbed::new(test_program());
        for (name, bytes) in &self.files {
            std::fs::write(world.folder().join(name), bytes).unwrap();
        }
        world
    }
}
