//! Tests the conversion of imported recordings to transaction histories.

use hearsay_checkers::History;
use hearsay_checkers::import::{ImportOptions, read_recording};
use hearsay_checkers::transactions::{TransactionHistory, notation};

fn converted(text: &str) -> String {
    let recording = read_recording(text.as_bytes(), &ImportOptions::default()).unwrap();
    match TransactionHistory::of(&History::of(&recording)) {
        Ok(Some(history)) => notation::written(&history),
        Ok(None) => "none".to_owned(),
        Err(error) => error.to_string(),
    }
}

#[test]
fn jepsen_transactions_retain_reads_writes_and_outcomes() {
    let text = "{:index 0 :type :invoke :process 0 :f :txn :value [[:append 5 1] [:r 5 nil]]}\n\
         {:index 1 :type :invoke :process 1 :f :txn :value [[:w :k \"a\"] [:r 6 nil]]}\n\
         {:index 2 :type :ok :process 0 :f :txn :value [[:append 5 1] [:r 5 [1 2]]]}\n\
         {:index 3 :type :info :process 1 :f :txn :value [[:w :k \"a\"] [:r 6 nil]]}\n\
         {:index 4 :type :info :process :nemesis :f :kill :value nil}\n\
         {:index 5 :type :invoke :process 0 :f :txn :value [[:r 6 nil]]}\n\
         {:index 6 :type :ok :process 0 :f :txn :value [[:r 6 nil]]}\n";
    let expected = "p0 txn append(5,1) r(5)=[1,2] [0..2]\n\
         p1 txn w(k,a) r(6) [1..] info\n\
         p0 txn r(6)=null [5..6]\n";
    assert_eq!(converted(text), expected);
    let malformed = text.replace("[:append 5 1] [:r 5 [1 2]]", "[:append 5 1] [:delete 5 nil]");
    assert!(converted(&malformed).starts_with("line 3: "), "{}", converted(&malformed));
}

#[test]
fn register_operations_are_not_transactions() {
    let text = "{:type :invoke :process 0 :f :write :value 3}\n{:type :ok :process 0 :f :write :value 3}\n";
    assert_eq!(converted(text), "none");
}

#[test]
fn sessions_without_times_are_untimed() {
    let text = "w(0,1,0,0)\nw(1,2,0,0)\nr(0,1,1,1)\n";
    assert_eq!(converted(text).lines().last(), Some("untimed"));
}
