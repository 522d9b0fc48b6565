//! The projects that `hearsay init --language` writes. Each has a client and a test, with a copy of its library.

use clap::ValueEnum;
use hearsay_workloads::libraries;

use super::Template;

const CLIENT: &str = "sends operations to the server";
const TEST: &str = "runs the campaign as a test";
const BUILD: &str = "the build file";

/// A language that has a library.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Language {
    Python,
    Go,
    Java,
}

impl Language {
    /// Returns the files that replace the plain client.
    pub(super) fn files(self) -> Vec<Template<'static>> {
        let file = |name, purpose, content| Template { name, purpose, content };
        let (mut files, library) = match self {
            Language::Python => (
                vec![
                    file("client.py", CLIENT, include_str!("python/client.py")),
                    file("test_campaign.py", TEST, include_str!("python/test_campaign.py")),
                ],
                libraries::PYTHON,
            ),
            Language::Go => (
                vec![
                    file("client/main.go", CLIENT, include_str!("go/main.go")),
                    file("campaign_test.go", TEST, include_str!("go/campaign_test.go")),
                    file("go.mod", BUILD, include_str!("go/go.mod.txt")),
                ],
                libraries::GO,
            ),
            Language::Java => (
                vec![
                    file("src/main/java/example/Client.java", CLIENT, include_str!("java/Client.java")),
                    file("src/test/java/example/CampaignTest.java", TEST, include_str!("java/CampaignTest.java")),
                    file("pom.xml", BUILD, include_str!("java/pom.xml")),
                ],
                libraries::JAVA,
            ),
        };
        files.extend(library.iter().map(|(name, content)| file(name, "part of Hearsay's library", content)));
        files
    }

    /// Returns the command that starts the client, as a list in YAML.
    pub(super) fn client(self) -> &'static str {
        match self {
            Language::Python => "[python3, client.py]",
            Language::Go => "[bin/client]",
            Language::Java => r#"[java, -cp, "target/classes:target/dependency/*", example.Client]"#,
        }
    }

    /// Returns the command that runs the test.
    pub(super) fn test_command(self) -> &'static str {
        match self {
            Language::Python => "pytest",
            Language::Go => "go test",
            Language::Java => "mvn test",
        }
    }
}
