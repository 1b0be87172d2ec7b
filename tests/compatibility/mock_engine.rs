//! An engine that only lists the containers of a cluster that a release has created.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::{UnixListener, UnixStream};

use super::support::{Folder, Release};

const VERSION: &str =
    r#"{"Version":"20.10.24","ApiVersion":"1.41","MinAPIVersion":"1.12","Arch":"amd64"}"#;
const INFO: &str = r#"{"CgroupVersion":"1"}"#;

/// Answers on the folder's socket until the tests end.
pub(crate) fn start(folder: &Folder, release: Release) {
    let listener = UnixListener::bind(folder.path(Folder::SOCKET)).expect("bound");
    std::thread::spawn(move || {
        listener
            .incoming()
            .flatten()
            .for_each(|stream| answer(&stream, release));
    });
}

fn answer(mut stream: &UnixStream, release: Release) {
    let lines = BufReader::new(stream).lines().map_while(Result::ok);
    let request: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();

    // joinder's first connection only tries the socket
    let Some(path) = request
        .first()
        .and_then(|line| line.split([' ', '?']).nth(1))
    else {
        return;
    };
    let (status, body) = match path {
        _ if path.ends_with("/version") => (200, VERSION.to_owned()),
        _ if path.ends_with("/info") => (200, INFO.to_owned()),
        _ if path.ends_with("/containers/json") => (200, release.read("containers.json")),
        _ => (404, r#"{"message":"page not found"}"#.to_owned()),
    };

    let headers = format!(
        "Content-Type: application/json\r\nConnection: close\r\nContent-Length: {}",
        body.len()
    );
    write!(stream, "HTTP/1.1 {status} Mock\r\n{headers}\r\n\r\n{body}").expect("written");
}
