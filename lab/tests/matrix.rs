//! The folder of a matrix keeps what was measured, and only as long as it is true.

use std::path::Path;

use quorate_crypto::sum::Family;
use quorate_lab::matrix::{MeasuredScheme, SchemeInfoRow};
use quorate_lab::{MatrixArgs, PhaseTimes, SumCase, SumFigures, SumTraffic, run, with_security};
use serde_json::Value;

/// A scheme whose party takes `ms`, `ms + 1` and `ms + 2` milliseconds in turn.
struct TimedScheme {
    ms: f64,
    build: &'static str,
    sums: u32,
}

impl MeasuredScheme for TimedScheme {
    fn about(&self) -> SchemeInfoRow {
        let (source, leakage, learns) = (String::new(), String::new(), Vec::new());
        SchemeInfoRow {
            name: "=my_own".to_owned(),
            family: Family::Threshold,
            source,
            leakage,
            served: false,
            learns,
        }
    }

    fn build(&self) -> Option<String> {
        Some(self.build.to_owned())
    }

    fn measure(&mut self, _: &SumCase) -> anyhow::Result<SumFigures> {
        self.sums += 1;
        let ms = PhaseTimes {
            party_submit: self.ms + f64::from(self.sums % 3),
            holder_open: Some(1.0),
            party_keys: Some(2.0),
            authority_keys: Some(3.0),
            ..PhaseTimes::default()
        };
        let bytes = SumTraffic {
            party_up: 4,
            party_down: 5,
            authority_up: 6,
            authority_down: 7,
            holder_up: 8,
            holder_down: 9,
            keys_up: 10,
            keys_down: 11,
        };
        Ok(SumFigures { ms, bytes, exact: true, message_rounds: 12, ..SumFigures::default() })
    }
}

/// Measures sums of two parties, and returns values and a party's time of all rows in the folder.
fn measure(out: &Path, dim: u64, (ms, build): (f64, &'static str), again: bool) -> Vec<(u64, f64)> {
    let args = MatrixArgs {
        minutes: 1000.0,
        parties: vec![2],
        dims: vec![dim],
        bits: vec![16],
        schemes: vec!["=my_own".to_owned()],
        also: Vec::new(),
        out: out.to_owned(),
        again,
        json: false,
    };
    run(&args, vec![with_security(Box::new(TimedScheme { ms, build, sums: 0 }), 99, "q_1")])
        .unwrap();
    let stored: Value =
        serde_json::from_slice(&std::fs::read(out.join("matrix.json")).unwrap()).unwrap();
    let row = |row: &Value| {
        (row["dim"].as_u64().unwrap(), row["figures"]["ms"]["party_submit"].as_f64().unwrap())
    };
    stored["rows"].as_array().unwrap().iter().map(row).collect()
}

#[test]
fn rows_stay_until_their_program_changes() {
    let folder = tempfile::tempdir().unwrap();
    let out = folder.path();
    assert_eq!(measure(out, 20, (10.0, "a"), false), [(20, 11.0)]);
    assert_eq!(measure(out, 10, (30.0, "a"), false), [(10, 31.0), (20, 11.0)]);
    assert_eq!(measure(out, 10, (50.0, "a"), false), [(10, 31.0), (20, 11.0)]);
    assert_eq!(measure(out, 10, (50.0, "a"), true), [(10, 51.0), (20, 11.0)]);
    assert_eq!(measure(out, 20, (70.0, "b"), false), [(20, 71.0)]);

    let read = |name| std::fs::read_to_string(out.join(name)).unwrap();
    assert!(read("matrix.csv").contains("\n\"'=my_own\",2,0,20,16,10,71.0000,1.0000,"));
    assert!(read("matrix.tex").contains("=my\\symbol{95}own & 2 & 0 & 20 & 16 & 10 & 71.0000"));
    assert!(
        read("matrix.csv").ends_with(",4,99,\"q_1\",1.0000,2.0000,3.0000,5,6,7,8,9,10,11,12\n")
    );
    assert!(
        read("matrix.tex")
            .contains("own & 2 & 0 & 20 & 16 & 5 & 6 & 7 & 8 & 9 & 10 & 11 & 12 \\\\\n")
    );

    let other = read("matrix.json").replace("\"processor\":\"", "\"processor\":\"another ");
    std::fs::write(out.join("matrix.json"), &other).unwrap();
    assert_eq!(measure(out, 30, (90.0, "b"), false), [(30, 91.0)]);
    assert_eq!(read("matrix-1.json"), other);
}
