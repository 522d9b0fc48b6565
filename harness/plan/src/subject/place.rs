//! Expands the placeholders in a subject's commands and files.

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
    ("addresses", "the addresses of all nodes, separated by commas; not available in `files`"),
    ("role", "the node's role; `{members.ROLE}` and `{addresses.ROLE}` list only the nodes of one role"),
    ("zone", "the name of the node's zone, or `default`; without a zone, it is not available in `files`"),
    ("scripts", "the directory that contains the client programs of the shipped subjects; not available in `files`"),
    ("first", "the address of the first node; `{n2}` is the address of the second, and so on"),
    ("predecessor", "the address of the dead member that this node replaces, or nothing; not available in `files`"),
    ("successor", "the address of the spare node that replaces this member, or nothing; not available in `files`"),
    ("schema", "the absolute path of `schema`, or nothing; not available in `files`"),
    ("password", "the password of the built-in client"),
    ("pid", "the ID of the node's main process; only in `faults`"),
    ("in_image", "as the first word of a command on the clients' network, runs the program of the node's `image`"),
    ("brace", "a literal `{`, so that `{brace}data}` yields `{data}`; not available in `files`"),
];

/// The values of the placeholders for one node.
#[derive(Clone, Debug)]
pub struct Place<'a> {
    /// The node.
    pub node: NodeId,
    /// The node's data directory.
    pub data: &'a str,
    /// The directory that contains the node's `files`.
    pub files: &'a str,
    /// All nodes with their addresses, in ascending order.
    pub members: &'a [(NodeId, String)],
    /// The template for each node's entry in `{members}`.
    pub member: &'a str,
}

impl Place<'_> {
    /// Returns `text` with its placeholders expanded. Shell variables such as `${data}`, and other
    /// text in braces, are left unchanged.
    pub fn fill(&self, text: &str) -> String {
        let mut filled = String::with_capacity(text.len());
        let mut rest = text;
        while let Some(at) = rest.find('{') {
            filled.push_str(&rest[..at]);
            rest = &rest[at..];
            let is_variable = text[..text.len() - rest.len()].ends_with('$');
            let found = if is_variable {
                None
            } else {
                placeholder_name_at(rest).and_then(|name| Some((name, self.value(name)?)))
            };
            let consumed = match found {
                Some((name, value)) => {
                    filled.push_str(&value);
                    name.len() + 2
                }
                None => {
                    filled.push('{');
                    1
                }
            };
            rest = &rest[consumed..];
        }
        filled + rest
    }

    /// Expands the placeholders in every argument of a command.
    pub fn command(&self, command: &[String]) -> Vec<String> {
        command.iter().map(|argument| self.fill(argument)).collect()
    }

    /// Expands `text` for another node. The directories of two nodes differ only in their last
    /// component, which is the node's name.
    pub(super) fn fill_for(&self, node: NodeId, text: &str) -> String {
        let own_name = format!("/{}", self.node);
        let [data, files] = [self.data, self.files].map(|path| {
            path.strip_suffix(&own_name).map_or_else(|| path.to_owned(), |parent| format!("{parent}/{node}"))
        });
        Place { node, data: &data, files: &files, members: self.members, member: self.member }.fill(text)
    }

    fn value(&self, name: &str) -> Option<String> {
        let address = |node: NodeId| self.members.iter().find(|(known, _)| *known == node).map(|(_, at)| at.clone());
        Some(match name {
            "brace" => "{".to_owned(),
            "node" => self.node.to_string(),
            "number" => self.node.0.to_string(),
            "address" => address(self.node)?,
            "data" => self.data.to_owned(),
            "files" => self.files.to_owned(),
            "members" => self.member_list(|_| true),
            "others" => self.member_list(|node| node != self.node),
            "first" => self.members.first()?.1.clone(),
            _ => address(node_named(name)?)?,
        })
    }

    fn member_list(&self, include: impl Fn(NodeId) -> bool) -> String {
        let entry = |node: NodeId| match self.member {
            // Expanding this template would recurse forever.
            member if member.contains("{members}") || member.contains("{others}") => String::new(),
            member => self.fill_for(node, member),
        };
        let member_list: Vec<String> =
            self.members.iter().filter(|(node, _)| include(*node)).map(|(node, _)| entry(*node)).collect();
        member_list.join(",")
    }
}

/// Returns the placeholder name at the start of `text`, which must begin with `{`.
fn placeholder_name_at(text: &str) -> Option<&str> {
    let inside = &text[1..text.find('}')?];
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    (!inside.is_empty() && inside.chars().all(is_allowed)).then_some(inside)
}

pub(super) fn node_named(name: &str) -> Option<NodeId> {
    name.strip_prefix('n')?.parse().ok().map(NodeId)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_filled_and_other_braces_stay() {
        let members = [(NodeId(1), "10.0.0.1".to_owned()), (NodeId(2), "10.0.0.2".to_owned())];
        let member = "{node}=http://{address}:2380";
        let data = "/d";
        let files = "/f";
        let place = Place { node: NodeId(2), data, files, members: &members, member };
        let cases = [
            ("{node} {number} {address} {data} {files}", "n2 2 10.0.0.2 /d /f"),
            ("{members}", "n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380"),
            ("{brace}data} {brace}brace}", "{data} {brace}"),
            ("{others}", "n1=http://10.0.0.1:2380"),
            ("data={data}; ls ${data} ${n1}", "data=/d; ls ${data} ${n1}"),
            ("{first} {n2} {n9}", "10.0.0.1 10.0.0.2 {n9}"),
            (r#"{"a": {node}, "b": {}} {"#, r#"{"a": n2, "b": {}} {"#),
        ];
        for (text, filled) in cases {
            assert_eq!(place.fill(text), filled, "{text}");
        }

        let place = Place { data: "/n2/n2", files: "/f/n2", member: "{data}:{files}", ..place };
        assert_eq!(place.fill("{members}"), "/n2/n1:/f/n1,/n2/n2:/f/n2");
    }
}
