//! The results of sweeps of `rumormill simulate`.

use std::fs;

use serde_json::Value;

use crate::process::finish;
use crate::support::{Result, data};

/// `NAME.json` is the whole sweep, as its release wrote it.
#[test]
fn the_shards_of_a_sweep_merge_to_the_same_results() -> Result {
    for name in ["first/push-pull", "0.1.7/push-pull"] {
        let [one, other] = [2, 1].map(|number| data(&format!("{name}.{number}-of-2.json")));
        let merged = finish(&["simulate", "--json", "--merge", &one, &other]).json();
        let whole = fs::read_to_string(data(&format!("{name}.json")))?;
        assert!(has_all_of(&merged, &serde_json::from_str(&whole)?), "{merged}, not {whole}");
    }
    Ok(())
}

/// Whether the document `now` contains everything in `then`. Objects may have gained fields.
fn has_all_of(now: &Value, then: &Value) -> bool {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => {
            then.iter().all(|(name, then)| now.get(name).is_some_and(|now| has_all_of(now, then)))
        }
        (Value::Array(now), Value::Array(then)) => {
            now.len() == then.len() && now.iter().zip(then).all(|(now, then)| has_all_of(now, then))
        }
        _ => now == then,
    }
}
