//! The commands that need real processes replace no file of the user.

use hearsay_tests::TestDirectory;
use hearsay_tests::repository::files;

const MINE: &str = "# written by hand\n";

#[test]
fn an_exploration_keeps_a_page_next_to_its_state_and_its_campaign() {
    let place = TestDirectory::new();
    place.file("search.html", MINE);
    place.run_line("explore quickstart --state search.json").expect_code(64).expect_output("search.html");
    assert_eq!(place.read("search.html"), MINE);

    place.file("mine.yaml", hearsay_workloads::campaign("quickstart").unwrap());
    place.run_line("explore mine.yaml --junit mine.yaml").expect_code(64).expect_output("which this command reads");
}

#[test]
fn maelstrom_keeps_an_edited_campaign() {
    let place = TestDirectory::new();
    let command = "maelstrom test -w echo --bin /bin/false --time-limit 1";
    place.run_line(command);
    let written = files(&place.path().join("store/maelstrom-echo"), ".yaml");
    let campaign = written.iter().find(|path| path.to_string_lossy().contains("/campaign-")).unwrap();

    std::fs::write(campaign, MINE).unwrap();
    place.run_line(command).expect_code(64).expect_output("changed since Hearsay wrote it");
    assert_eq!(std::fs::read_to_string(campaign).unwrap(), MINE);
}

#[test]
fn claims_keeps_a_file_with_the_name_of_its_second_diagram() {
    let place = TestDirectory::new();
    place.file("plot-19.svg", MINE);
    place.run_line("claims 14 19 --svg plot.svg").expect_code(64).expect_output("plot-19.svg");
}
