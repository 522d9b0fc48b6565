//! What the placeholders in a subject's commands and files stand for.

use hearsay_core::NodeId;

/// Every placeholder, with its meaning.
pub const PLACEHOLDERS: &[(&str, &str)] = &[
    ("node", "the node's name, such as n1"),
    ("number", "the node's number, starting at 1"),
    ("address", "the node's IP address"),
    ("data", "the node's data directory, which disk faults affect"),
    ("files", "the directory that contains the node's `files`"),
    ("members", "the `member` template filled in for every node, separated by commas"),
    ("others", "the same list as `{members}`, without this node"),
    ("first", "the address of the first node; `{n2}` is the address of the second, and so on"),
    ("password", "the password of the built-in client"),
];

/// A node, and what is around it.
#[derive(Clone, Debug)]
pub struct Place<'a> {
    /// The node.
    pub node: NodeId,
    /// The folder of its disk.
    pub data: &'a str,
    /// The folder with its files.
    pub files: &'a str,
    /// All nodes with their addresses, ascending.
    pub members: &'a [(NodeId, String)],
    /// What `{members}` has of each.
    pub member: &'a str,
}

impl Place<'_> {
    /// The text with what its placeholders stand for. Braces around anything else stay as they are.
    pub fn fill(&self, text: &str) -> String {
        let mut filled = String::with_capacity(text.len());
        let mut rest = text;
        while let Some(at) = rest.find('{') {
            filled.push_str(&rest[..at]);
            rest = &rest[at..];
            let found = name_at(rest).and_then(|name| Some((name, self.value(name)?)));
            let taken = match found {
                Some((name, value)) => {
                    filled.push_str(&value);
                    name.len() + 2
                }
                None => {
                    filled.push('{');
                    1
                }
            };
            rest = &rest[taken..];
        }
        filled + rest
    }

    /// All words of a command.
    pub fn command(&self, command: &[String]) -> Vec<String> {
        command.iter().map(|word| self.fill(word)).collect()
    }

    fn value(&self, name: &str) -> Option<String> {
        let address = |node: NodeId| self.members.iter().find(|(known, _)| *known == node).map(|(_, at)| at.clone());
        Some(match name {
            "node" => self.node.to_string(),
            "number" => self.node.0.to_string(),
            "address" => address(self.node)?,
            "data" => self.data.to_owned(),
            "files" => self.files.to_owned(),
            "members" => self.listed(|_| true),
            "others" => self.listed(|node| node != self.node),
            "first" => self.members.first()?.1.clone(),
            _ => address(node_named(name)?)?,
        })
    }

    fn listed(&self, is_one: impl Fn(NodeId) -> bool) -> String {
        let of = |node: NodeId| match self.member {
            // Would stand for itself.
            member if member.contains("{members}") || member.contains("{others}") => String::new(),
            member => Place { node, ..self.clone() }.fill(member),
        };
        let listed: Vec<String> =
            self.members.iter().filter(|(node, _)| is_one(*node)).map(|(node, _)| of(*node)).collect();
        listed.join(",")
    }
}

/// The name between the brace that a text begins with and the next.
fn name_at(text: &str) -> Option<&str> {
    let inside = &text[1..text.find('}')?];
    let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    (!inside.is_empty() && inside.chars().all(plain)).then_some(inside)
}

fn node_named(name: &str) -> Option<NodeId> {
    name.strip_prefix('n')?.parse().ok().map(NodeId)
}

/// Names in braces that nothing stands for. `${name}` is a variable of a shell.
pub(super) fn unknown_placeholders(text: &str) -> Vec<&str> {
    let names = text
        .match_indices('{')
        .filter(|(at, _)| !text[..*at].ends_with('$'))
        .filter_map(|(at, _)| name_at(&text[at..]));
    names.filter(|name| !PLACEHOLDERS.iter().any(|(known, _)| known == name) && node_named(name).is_none()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_filled_and_other_braces_stay() {
        let members = [(NodeId(1), "10.0.0.1".to_owned()), (NodeId(2), "10.0.0.2".to_owned())];
        let member = "{node}=http://{address}:2380";
        let (data, files) = ("/d", "/f");
        let place = Place { node: NodeId(2), data, files, members: &members, member };
        let cases = [
            ("{node} {number} {address} {data} {files}", "n2 2 10.0.0.2 /d /f"),
            ("{members}", "n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380"),
            ("{others}", "n1=http://10.0.0.1:2380"),
            ("{first} {n2} {n9}", "10.0.0.1 10.0.0.2 {n9}"),
            (r#"{"a": {node}, "b": {}} {"#, r#"{"a": n2, "b": {}} {"#),
        ];
        for (text, filled) in cases {
            assert_eq!(place.fill(text), filled, "{text}");
        }
        assert_eq!(unknown_placeholders("{node} {adress} {n3} {\"x\"}"), ["adress"]);
    }
}
