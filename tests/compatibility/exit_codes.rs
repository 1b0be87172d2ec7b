//! Exit codes, which are the same in all releases.

use joinder_frontend::Exit;
use joinder_system::signal::CaughtSignal;

use super::support::Folder;

#[test]
fn each_result_keeps_its_number() {
    for (exit, code) in [
        (Exit::Passed, 0),
        (Exit::Unexpected, 1),
        (Exit::BadCommandLine, 2),
        (Exit::BadFile, 3),
        (Exit::BadEnvironment, 4),
        (Exit::Failed, 100),
        (Exit::Leftovers, 101),
        (Exit::Inconclusive, 102),
        (Exit::Signal(CaughtSignal::Interrupt), 130),
        (Exit::Signal(CaughtSignal::Terminate), 143),
    ] {
        assert_eq!(exit.code(), code, "{exit:?}");
    }
}

#[test]
fn commands_keep_their_exit_codes() {
    let folder = Folder::new();
    folder.write("passes.yaml", "version: 1\ntasks: [{cmd: 'true'}]");
    folder.write("fails.yaml", "version: 1\ntasks: [{cmd: 'false'}]");
    folder.write("wrong.yaml", "version: 2\nunknown: key");

    for (arguments, code) in [
        ("run passes.yaml", 0),
        ("run fails.yaml", 100),
        ("test workflow fails.yaml out", 1),
        ("run passes.yaml --unknown", 2),
        ("run passes.yaml --var unknown=1", 2),
        ("explore unknown", 2),
        ("run wrong.yaml", 3),
        ("lint missing.yaml", 3),
        ("fork missing", 3),
        ("report missing", 4),
        ("run passes.yaml --artifacts passes.yaml/out", 4),
        // there is no engine
        ("run join/parallel", 4),
        ("create cluster", 4),
        ("delete cluster", 4),
        ("get clusters", 4),
        ("build etcd-image", 4),
        ("explore join", 4),
        ("scale --worker-nodes 1", 4),
        ("load a:b", 4),
        ("advise", 4),
        ("doctor", 4),
        ("gc", 4),
    ] {
        folder.joinder(arguments, code);
    }
}
