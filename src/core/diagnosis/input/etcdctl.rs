//! Reads `etcdctl member list` and `etcdctl endpoint status` in the formats `simple`, `table`, `json` and `fields`, of etcd 3.4 to 3.7.
//!
//! It also reads which members `endpoint health` finds healthy. Alarms and errors are found by patterns, as in a log.

use std::net::{IpAddr, SocketAddr};

use serde_json::Value;

use joinder_model::event::{Member, MemberId};

/// Beyond these limits the text is not etcdctl's.
const MAX_ROWS: usize = 100;
const MAX_FIELDS: usize = 100;
const MAX_JSON_BYTES: usize = 256 << 10;
const MAX_ROW_BYTES: usize = 1_000;

/// What `endpoint status` says about one member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EndpointStatus {
    pub(crate) id: MemberId,
    pub(crate) is_leader: bool,
    pub(crate) is_learner: bool,
    pub(crate) term: u64,
    pub(crate) lacks_leader: bool,
}

/// Collects etcdctl's output from the lines of a text, which may have anything else in between. The last row about a member counts.
#[derive(Clone, Debug, Default)]
pub(crate) struct EtcdctlOutput {
    pub(crate) members: Vec<Member>,
    pub(crate) statuses: Vec<EndpointStatus>,
    pub(crate) healthy_addresses: Vec<IpAddr>,
    /// Whether a row of a member list is cut or wrapped, so that `members` may lack a learner.
    pub(crate) has_cut_row: bool,
    /// The lines of a JSON document that is not complete yet.
    json: String,
    /// Its opening brackets, less the closing ones.
    json_depth: isize,
    /// The lines of the format `fields` since the last row.
    fields: serde_json::Map<String, Value>,
}

impl EtcdctlOutput {
    /// Whether a member list or a status shows this member as a voter.
    pub(crate) fn has_voter(&self, id: MemberId) -> bool {
        let listed = self
            .members
            .iter()
            .map(|member| (member.id, member.is_learner));
        let asked = self
            .statuses
            .iter()
            .map(|status| (status.id, status.is_learner));
        listed
            .chain(asked)
            .any(|(other, is_learner)| other == id && !is_learner)
    }

    /// Reads one line of pasted text, in any of etcdctl's formats. JSON is buffered until its document is complete.
    /// Other lines add no member and no status.
    pub(crate) fn read_line(&mut self, line: &str) {
        let line = line.trim();

        let could_be_row_or_field = line.len() <= MAX_ROW_BYTES;

        if self.begins_json(line) {
            // An earlier document may have been cut off.
            self.clear_json_buffer();
            self.read_json_line(line);
        } else if self.continues_json(line) {
            self.read_json_line(line);
        } else if could_be_row_or_field {
            self.clear_json_buffer();
            match split_field(line) {
                Some((key, value)) => self.read_field(key, value),
                None => self.read_row(line),
            }
        }
    }

    fn begins_json(&self, line: &str) -> bool {
        match line {
            // `jq` prints lone brackets. Inside an unfinished document, they only open a nested value.
            "{" | "[" => self.json.is_empty(),
            _ => line.starts_with("{\"header\"") || line.starts_with("[{\"Endpoint\""),
        }
    }

    fn continues_json(&self, line: &str) -> bool {
        !self.json.is_empty() && line.starts_with(['"', '{', '}', '[', ']'])
    }

    /// Adds a line to the current JSON document, and reads the document once all its brackets are closed.
    fn read_json_line(&mut self, line: &str) {
        self.json.push_str(line);
        self.json_depth += depth_change(line);

        let is_complete = self.json_depth <= 0;
        if is_complete || self.json.len() > MAX_JSON_BYTES {
            if let Ok(document) = serde_json::from_str(&self.json) {
                self.read_document(&document);
            }
            self.clear_json_buffer();
        }
    }

    fn clear_json_buffer(&mut self) {
        self.json.clear();
        self.json_depth = 0;
    }

    /// Reads the JSON of `member list`, which is `{"members": […]}`, or of `endpoint status`: `[{"Status": {…}}, …]`.
    fn read_document(&mut self, document: &Value) {
        for member in array_items(&document["members"]) {
            self.add_member(member_from_json(member));
        }

        for endpoint in array_items(document) {
            if let Some(status) = status_from_json(&endpoint["Status"]) {
                self.add_status(status);
            }
        }
    }

    /// Collects one line of `etcdctl -w fields`, such as `"RaftTerm" : 2`. There, a member ends with the line
    /// `IsLearner`, and a status with the line `Endpoint`.
    fn read_field(&mut self, key: &str, value: &str) {
        // No member or status has this many fields, so the lines so far were not from etcdctl.
        if self.fields.len() > MAX_FIELDS {
            self.fields.clear();
        }
        self.fields.insert(key.to_owned(), parse_field_value(value));

        // A status has `IsLearner` too, but no `PeerURL`.
        let is_last_of_member = key == "IsLearner" && self.fields.contains_key("PeerURL");
        let is_last_of_status = key == "Endpoint";

        if is_last_of_member {
            let fields = self.take_fields();
            self.add_member(member_from_fields(&fields));
        } else if is_last_of_status {
            let fields = self.take_fields();
            if let Some(status) = status_from_fields(&fields) {
                self.add_status(status);
            }
        }
    }

    fn take_fields(&mut self) -> Value {
        Value::Object(std::mem::take(&mut self.fields))
    }

    /// Reads a row of `member list` or `endpoint status`, in the format `simple` or `table`.
    fn read_row(&mut self, line: &str) {
        if let Some((address, is_healthy)) = parse_health(line) {
            self.healthy_addresses.retain(|other| *other != address);
            if is_healthy && self.healthy_addresses.len() < MAX_ROWS {
                self.healthy_addresses.push(address);
            }
            return;
        }
        let cells = split_cells(line);

        let is_cut = is_cut_member_row(&cells);
        self.has_cut_row |= is_cut;

        if let Some(member) = member_from_row(&cells) {
            // Without its last cell, a learner that has not started would look like a voter that is down.
            if !is_cut || member.has_started() {
                self.add_member(member);
            }
        } else if let Some(status) = status_from_row(&cells) {
            self.add_status(status);
        }
    }

    fn add_member(&mut self, member: Member) {
        let has_id = member.id != MemberId::default();
        self.members
            .retain(|other| !has_id || other.id != member.id);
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

/// Returns the number of opening brackets in a line, less the number of closing brackets.
fn depth_change(line: &str) -> isize {
    line.bytes()
        .map(|byte| match byte {
            b'{' | b'[' => 1,
            b'}' | b']' => -1,
            _ => 0,
        })
        .sum()
}

fn member_from_json(member: &Value) -> Member {
    let peer_urls = array_items(&member["peerURLs"])
        .iter()
        .filter_map(Value::as_str);

    Member {
        id: read_id(&member["ID"]).unwrap_or_default(),
        name: member["name"].as_str().unwrap_or_default().to_owned(),
        peer_urls: peer_urls.map(str::to_owned).collect(),
        is_learner: member["isLearner"] == true,
    }
}

fn status_from_json(status: &Value) -> Option<EndpointStatus> {
    let id = read_id(&status["header"]["member_id"])?;

    Some(EndpointStatus {
        id,
        is_leader: read_id(&status["leader"]) == Some(id),
        is_learner: status["isLearner"] == true,
        term: status["raftTerm"].as_u64().unwrap_or_default(),
        lacks_leader: status["leader"].is_null() || status["leader"] == 0,
    })
}

/// Splits a line such as `"RaftTerm" : 2` into its key and its value.
fn split_field(line: &str) -> Option<(&str, &str)> {
    line.strip_prefix('"')?.split_once("\" : ")
}

/// A value is JSON, except that `--hex` prints ids without quotes.
fn parse_field_value(value: &str) -> Value {
    serde_json::from_str(value).unwrap_or_else(|_| Value::from(value))
}

fn member_from_fields(fields: &Value) -> Member {
    let peer_url = fields["PeerURL"].as_str().map(str::to_owned);

    Member {
        id: read_id(&fields["ID"]).unwrap_or_default(),
        name: fields["Name"].as_str().unwrap_or_default().to_owned(),
        peer_urls: Vec::from_iter(peer_url),
        is_learner: fields["IsLearner"] == true,
    }
}

fn status_from_fields(fields: &Value) -> Option<EndpointStatus> {
    let id = read_id(&fields["MemberID"])?;

    Some(EndpointStatus {
        id,
        is_leader: read_id(&fields["Leader"]) == Some(id),
        is_learner: fields["IsLearner"] == true,
        term: fields["RaftTerm"].as_u64().unwrap_or_default(),
        lacks_leader: fields["Leader"] == 0,
    })
}

/// Splits `| a | b |` or `a, b` into its cells. Any other line has no cells.
fn split_cells(line: &str) -> Vec<&str> {
    const BORDERS: [char; 2] = ['|', '│'];

    if let Some(table_row) = line.strip_prefix(BORDERS) {
        return table_row.split(BORDERS).map(str::trim).collect();
    }

    // A row begins with an id or an endpoint. If that part has a space, the line is a sentence with commas.
    if let Some((first_cell, _)) = line.split_once(", ")
        && !first_cell.contains(' ')
    {
        return line.split(", ").map(str::trim).collect();
    }
    Vec::new()
}

/// Whether the cells begin as a row of `member list` does, but do not say whether the member is a learner.
fn is_cut_member_row(cells: &[&str]) -> bool {
    let [id, status, rest @ ..] = cells else {
        return false;
    };
    let is_member_row = id.parse::<MemberId>().is_ok()
        && ["started", "unstarted"]
            .iter()
            .any(|word| word.starts_with(status.trim_end_matches(',')));
    let has_role =
        matches!(rest, [_name, _peer_urls, _client_urls, role, ..] if role.starts_with(['t', 'f']));

    is_member_row && !has_role
}

/// Reads a pasted row of `etcdctl member list`, such as `8e9e05c52164694d, started, cp-1, https://10.0.0.1:2380,
/// https://10.0.0.1:2379, false`.
fn member_from_row(cells: &[&str]) -> Option<Member> {
    let [
        id,
        "started" | "unstarted",
        name,
        peer_urls,
        last_cells @ ..,
    ] = cells
    else {
        return None;
    };
    let is_learner = match last_cells {
        // The copied text may end in the middle of `true`, or have the shell's prompt after it.
        [_client_urls, learner_cell, ..] => learner_cell.starts_with('t'),
        _ => false,
    };

    Some(Member {
        id: id.parse().ok()?,
        name: (*name).to_owned(),
        peer_urls: peer_urls.split(',').map(str::to_owned).collect(),
        is_learner,
    })
}

/// Reads a row such as `https://10.0.0.1:2379, 8e9e05c52164694d, 3.5.21, 20 kB, true, false, 2, 9, 9,`.
fn status_from_row(cells: &[&str]) -> Option<EndpointStatus> {
    let [endpoint, id, rest @ ..] = cells else {
        return None;
    };
    if !endpoint.contains(':') {
        return None;
    }

    // The columns before `IS LEADER` differ between versions of etcdctl, but it is always the first boolean.
    let leader_column = rest.iter().position(|cell| cell.parse::<bool>().is_ok())?;
    let [is_leader, is_learner, term, ..] = rest[leader_column..] else {
        return None;
    };

    Some(EndpointStatus {
        id: id.parse().ok()?,
        is_leader: is_leader == "true",
        is_learner: is_learner == "true",
        term: term.parse().ok()?,
        lacks_leader: rest.iter().any(|cell| cell.contains("no leader")),
    })
}

fn array_items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// An id is a decimal number, or with `--hex` a text.
fn read_id(id: &Value) -> Option<MemberId> {
    match id {
        Value::String(hexadecimal) => hexadecimal.parse().ok(),
        _ => MemberId::from_raw(id.as_u64().filter(|&id| !looks_rounded(id))?),
    }
}

/// jq 1.6 and JavaScript pass numbers through floating point, which replaces the last digits of an id with zeros.
fn looks_rounded(id: u64) -> bool {
    let digits = id.to_string();
    id > 1 << f64::MANTISSA_DIGITS
        && digits
            .parse::<f64>()
            .is_ok_and(|float| float.to_string() == digits)
}

/// Reads `https://192.0.2.1:2379 is healthy: …`, and the same as a row of a table.
fn parse_health(line: &str) -> Option<(IpAddr, bool)> {
    let line = line.trim_start_matches(['|', '│', ' ']);
    let (endpoint, rest) = line.trim_start_matches("https://").split_once(' ')?;
    let address = endpoint.parse::<SocketAddr>().ok()?.ip();

    match rest
        .trim_start_matches(['|', '│', ' '])
        .trim_start_matches("is ")
        .split([':', ' '])
        .next()?
    {
        "healthy" | "true" => Some((address, true)),
        "unhealthy" | "false" => Some((address, false)),
        _ => None,
    }
}
