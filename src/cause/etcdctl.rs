//! Reads `etcdctl member list` and `etcdctl endpoint status` in the formats `simple`, `table`, `json` and `fields`, of etcd 3.4 to 3.7.
//!
//! Alarms and errors in them are found by patterns, as in a log.

use serde_json::Value;

use crate::event::{Member, MemberId};

/// Beyond these limits the text is not etcdctl's.
const MAX_ROWS: usize = 100;
const MAX_JSON_BYTES: usize = 256 << 10;
const MAX_ROW_BYTES: usize = 1_000;

/// What `endpoint status` says about one member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct EndpointStatus {
    pub(super) id: MemberId,
    pub(super) is_leader: bool,
    pub(super) is_learner: bool,
    pub(super) term: u64,
}

/// Collects etcdctl's output from the lines of a text, which may have anything else in between. The last row about a member counts.
#[derive(Default)]
pub(super) struct EtcdctlOutput {
    pub(super) members: Vec<Member>,
    pub(super) statuses: Vec<EndpointStatus>,
    /// The lines of a JSON document that is not complete yet.
    json: String,
    /// Its opening brackets, less the closing ones.
    json_depth: isize,
    /// The lines of the format `fields` since the last row.
    fields: serde_json::Map<String, Value>,
}

impl EtcdctlOutput {
    /// Reads one line of pasted text as part of a JSON document, as a line of the format `fields`, or as a row. Lines
    /// that are not etcdctl's add no member and no status.
    pub(super) fn read_line(&mut self, line: &str) {
        let line = line.trim_start_matches(['>', ' ', '\t']).trim_end();

        // A lone bracket inside an unfinished document opens a nested value, and must not start a new document.
        if begins_json(line) && (self.json.is_empty() || line.len() > 1) {
            self.json.clear();
            self.read_json_line(line);
        } else if !self.json.is_empty() && continues_json(line) {
            self.read_json_line(line);
        } else if line.len() <= MAX_ROW_BYTES {
            self.json.clear();
            match line
                .strip_prefix('"')
                .and_then(|rest| rest.split_once("\" : "))
            {
                Some((key, value)) => self.read_field(key, value),
                None => self.read_row(line),
            }
        }
    }

    fn read_json_line(&mut self, line: &str) {
        if self.json.is_empty() {
            self.json_depth = 0;
        }
        self.json.push_str(line);

        for byte in line.bytes() {
            match byte {
                b'{' | b'[' => self.json_depth += 1,
                b'}' | b']' => self.json_depth -= 1,
                _ => {}
            }
        }

        if self.json_depth <= 0 || self.json.len() > MAX_JSON_BYTES {
            if let Ok(document) = serde_json::from_str(&self.json) {
                self.read_document(&document);
            }
            self.json.clear();
        }
    }

    fn read_document(&mut self, document: &Value) {
        for member in items(&document["members"]) {
            let urls = items(&member["peerURLs"]).iter().filter_map(Value::as_str);
            self.add_member(Member {
                id: read_id(&member["ID"]).unwrap_or_default(),
                name: member["name"].as_str().unwrap_or_default().to_owned(),
                peer_urls: urls.map(str::to_owned).collect(),
                is_learner: member["isLearner"] == true,
            });
        }

        for status in items(document).iter().map(|endpoint| &endpoint["Status"]) {
            if let Some(id) = read_id(&status["header"]["member_id"]) {
                self.add_status(EndpointStatus {
                    id,
                    is_leader: read_id(&status["leader"]) == Some(id),
                    is_learner: status["isLearner"] == true,
                    term: status["raftTerm"].as_u64().unwrap_or_default(),
                });
            }
        }
    }

    /// Collects one line of the format `fields`, and adds the member or the status once its last field has arrived. A
    /// member's fields end with `IsLearner`, and those of a status with `Endpoint`.
    fn read_field(&mut self, key: &str, value: &str) {
        if self.fields.len() > MAX_ROWS {
            self.fields.clear();
        }
        // `--hex` prints ids without quotes.
        let value = serde_json::from_str(value).unwrap_or_else(|_| Value::from(value));
        self.fields.insert(key.to_owned(), value);

        let ends_member = key == "IsLearner" && self.fields.contains_key("PeerURL");
        if !ends_member && key != "Endpoint" {
            return;
        }

        let fields = Value::Object(std::mem::take(&mut self.fields));
        if ends_member {
            self.add_member(Member {
                id: read_id(&fields["ID"]).unwrap_or_default(),
                name: fields["Name"].as_str().unwrap_or_default().to_owned(),
                peer_urls: fields["PeerURL"]
                    .as_str()
                    .map(str::to_owned)
                    .into_iter()
                    .collect(),
                is_learner: fields["IsLearner"] == true,
            });
        } else if let Some(id) = read_id(&fields["MemberID"]) {
            self.add_status(EndpointStatus {
                id,
                is_leader: read_id(&fields["Leader"]) == Some(id),
                is_learner: fields["IsLearner"] == true,
                term: fields["RaftTerm"].as_u64().unwrap_or_default(),
            });
        }
    }

    /// A row of the format `simple` or `table`.
    fn read_row(&mut self, line: &str) {
        let cells: Vec<&str> = if line.starts_with(['|', '│']) {
            line.split(['|', '│']).skip(1).map(str::trim).collect()
        } else if line
            .split_once(", ")
            .is_some_and(|(first, _)| !first.contains(' '))
        {
            line.split(", ").map(str::trim).collect()
        } else {
            return;
        };

        match cells[..] {
            [id, "started" | "unstarted", name, peer_urls, ref rest @ ..] => {
                if let Ok(id) = id.parse() {
                    self.add_member(Member {
                        id,
                        name: name.to_owned(),
                        peer_urls: peer_urls.split(',').map(str::to_owned).collect(),
                        // A paste may cut the last cell, or have a prompt after it.
                        is_learner: rest.get(1).is_some_and(|cell| cell.starts_with('t')),
                    });
                }
            }
            [endpoint, id, ref rest @ ..] if endpoint.contains(':') => {
                self.read_status_row(id, rest);
            }
            _ => {}
        }
    }

    /// Adds the status in a row of `endpoint status`. `cells` are the cells after the id.
    ///
    /// The columns before `IS LEADER` differ between versions of etcdctl, so that column is found as the first boolean.
    fn read_status_row(&mut self, id: &str, cells: &[&str]) {
        let from_leader = cells.iter().position(|cell| cell.parse::<bool>().is_ok());

        if let Some([is_leader, is_learner, term, ..]) = from_leader.map(|index| &cells[index..])
            && let Ok(id) = id.parse()
            && let Ok(term) = term.parse()
        {
            self.add_status(EndpointStatus {
                id,
                is_leader: *is_leader == "true",
                is_learner: *is_learner == "true",
                term,
            });
        }
    }

    fn add_member(&mut self, member: Member) {
        self.members.retain(|other| other.id != member.id);
        if self.members.len() < MAX_ROWS {
            self.members.push(member);
        }
    }

    fn add_status(&mut self, status: EndpointStatus) {
        self.statuses.retain(|other| other.id != status.id);
        if self.statuses.len() < MAX_ROWS {
            self.statuses.push(status);
        }
    }
}

/// As etcdctl prints it, or after `jq`.
fn begins_json(line: &str) -> bool {
    matches!(line, "{" | "[")
        || line.starts_with("{\"header\"")
        || line.starts_with("[{\"Endpoint\"")
}

fn continues_json(line: &str) -> bool {
    line.starts_with(['"', '{', '}', '[', ']'])
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// An id is a decimal number, or with `--hex` a text.
fn read_id(id: &Value) -> Option<MemberId> {
    match id {
        Value::String(hexadecimal) => hexadecimal.parse().ok(),
        _ => MemberId::from_raw(id.as_u64()?),
    }
}
