//! Decides from their names which parameters and variables are secret by default.

/// The endings of secret names, which need not be words of their own, as in `PGPASSWORD`.
const ENDINGS: [&str; 7] = ["password", "passwd", "passphrase", "secret", "token", "apikey", "requirepass"];
/// The last words of secret names.
#[rustfmt::skip]
const LAST_WORDS: [&str; 15] = [
    "_authorization", "_pass", "_pwd", "_credentials", "_api_key", "_access_key", "_secret_key", "_private_key", "_license_key",
    "_encryption_key", "_signing_key", "_master_key", "_secret_key_base", "_erlang_cookie", "_rediscli_auth",
];
/// The last words of ordinary settings that have such an ending.
const ORDINARY: [&str; 3] = ["_initial_token", "_initial_cluster_token", "_proxy_pass"];

/// Returns the name under which a subject refers to the secret in a variable, as in `{secret.db_password}`.
pub fn secret_id(name: &str) -> String {
    name.chars().map(|letter| if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { '_' }).collect()
}

/// Returns whether a name is secret by default.
pub(in crate::subject) fn is_conventional(name: &str) -> bool {
    let name = format!("_{}", secret_id(name));
    // `DB_PASSWORD_2` is as secret as `DB_PASSWORD`.
    let name = name.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == '_');
    let ends_with_any = |endings: &[&str]| endings.iter().any(|ending| name.ends_with(ending));
    // `PWD` is the working directory.
    (ends_with_any(&ENDINGS) || ends_with_any(&LAST_WORDS)) && !ends_with_any(&ORDINARY) && name != "_pwd"
}

/// Removes the quoted source lines from the error message of a subject file that has a secret.
///
/// The file may not be valid YAML, and a line may be cut in the middle of the secret, so masking
/// only the secret would be unreliable.
pub(in crate::subject) fn without_source_lines(message: &str, source: &str) -> String {
    // Misspelled keys count too, such as `pasword`.
    let is_secret_key = |key: &str| {
        let word = key.rsplit(['_', '-', '.']).next().unwrap_or_default().to_ascii_lowercase();
        word.starts_with("pas") || word.ends_with("sword") || word == "secrets" || is_conventional(key)
    };
    if !keys_in(source).any(is_secret_key) {
        return message.to_owned();
    }
    message.lines().filter(|line| !is_source_line(line)).collect::<Vec<_>>().join("\n")
}

/// Removes the quoted source lines from the error message of a campaign if one of them sets a secret parameter.
pub(crate) fn without_secret_lines(message: &str) -> String {
    let sets_secret = |line: &str| is_source_line(line) && keys_in(line).any(super::is_secret_parameter);
    if !message.lines().any(sets_secret) {
        return message.to_owned();
    }
    message.lines().filter(|line| !is_source_line(line)).collect::<Vec<_>>().join("\n")
}

/// Returns the word before each colon.
fn keys_in(text: &str) -> impl Iterator<Item = &str> {
    text.split(':').filter_map(|before_colon| {
        let key = before_colon.trim_end_matches([' ', '"', '\'']);
        key.rsplit(|letter: char| !letter.is_ascii_alphanumeric() && !"_-.".contains(letter)).next()
    })
}

fn is_source_line(line: &str) -> bool {
    line.trim_start_matches(|letter: char| letter == ' ' || letter.is_ascii_digit()).starts_with('|')
}
