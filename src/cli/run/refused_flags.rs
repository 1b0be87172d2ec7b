//! Flags that people know from other test runners, and try with `joinder run`. Their errors say what to use instead.

use clap::Arg;

const ADVICE_BY_FLAG: [(&str, &str); 11] = [
    (
        "retries",
        "joinder does not retry, because a flaky join is a finding; use --repeat N to measure how often it fails, \
         or --rerun-failed DIR to run the failed cases again",
    ),
    (
        "fail-fast",
        "use --until-fail --repeat 1 to stop at the first case that fails",
    ),
    (
        "junit",
        "each case writes junit_runner.xml; --artifacts DIR says where",
    ),
    (
        "timeout",
        "each task has its own `timeout`; --patience N multiplies all of them",
    ),
    ("count", "use --repeat N"),
    ("parallel", "use --jobs N"),
    ("keep", "use --retain"),
    ("set", "use --var NAME=VALUE"),
    ("shard", "use --part, as in --part 2/5"),
    (
        "control-plane-nodes",
        "the workflow decides that, with `cluster: {controlPlanes: N}`",
    ),
    (
        "worker-nodes",
        "the workflow decides that, with `cluster: {workers: N}`",
    ),
];

pub(crate) fn refused_flags() -> impl Iterator<Item = Arg> {
    ADVICE_BY_FLAG.into_iter().map(|(name, advice)| {
        Arg::new(name)
            .long(name)
            .value_name("VALUE")
            .hide(true)
            .num_args(0..=1)
            // Otherwise the error would call the next argument an invalid value.
            .require_equals(true)
            .default_missing_value("true")
            .value_parser(move |_: &str| Err::<String, _>(advice))
    })
}
