# shellcheck shell=bash
# What scripts/verify and its verifiers share: the binary under test, and parts that are not repeated once they have passed.
# Sourced in place of lib.sh, not run.

# before lib.sh leaves the caller's directory
if [ -n "${JOINDER:-}" ]; then
  command -v "$JOINDER" >/dev/null || { echo "error: JOINDER=$JOINDER is not an executable file" >&2; exit 2; }
  JOINDER=$(realpath "$(command -v "$JOINDER")")
fi
# shellcheck source=scripts/lib.sh
. "$(dirname "${BASH_SOURCE[0]}")/../lib.sh"

LOG_PREFIX=verify-$LOG_PREFIX
export JOINDER_OFFLINE=${JOINDER_OFFLINE:-1}

# joinder handles these signals and exits, after which bash would go on with the next part.
trap 'exit 130' INT
trap 'exit 143' TERM

# Sets $JOINDER and $joinder.
provide_joinder() {
  if [ -z "${JOINDER:-}" ]; then
    scripts/prepare
    step quiet "build joinder" "" build_joinder
    JOINDER=$(joinder_path)
  fi
  export JOINDER
  joinder=$JOINDER
}

# For the verifiers that cannot use a published image.
provide_node_image() { step quiet "node image" "" "$joinder" build node-image; }

expect_exit() { # CODE COMMAND...
  local expected=$1 code=0; shift
  "$@" || code=$?
  [ "$code" = "$expected" ] || fail "exit code $code in place of $expected: $*"
}

# For the engine of scripts/support/with-empty-engine, which nobody else uses.
check_engine_is_clean() {
  local docker=${DOCKER:-/usr/bin/docker} left
  left=$("$docker" ps --all --quiet; "$docker" volume ls --quiet; "$docker" images --quiet --filter label=io.joinder.role=build)
  [ -z "$left" ] || fail "left in the engine: $left"
}

# The table of a run's ledger, without times and the run's id. A round that is there twice gives a warning, which is a difference too.
table_of() {
  { "$joinder" report --rounds "$1/rounds.jsonl" 2>&1 || [ $? = 100 ]; } |
    cut -d'|' -f1-7,10 | sed -E 's/\(run [a-z0-9]+ /(/; s/ (after|at|for|in) [0-9.]+m?s//g' | sort
}

passed_count=0
failed_parts=()

# part NAME COMMAND...: runs the command in a subshell, unless it is in the file $PASSED_PARTS of scripts/verify.
# The script goes on after a failure, so it must end with `conclude`.
part() {
  local name=$1 key="${0##*/}: $1" record=${PASSED_PARTS:-/dev/null} began=$EPOCHSECONDS code; shift
  if grep -qsFx -- "$key" "$record"; then
    say "$name: passed in an earlier call"
    passed_count=$((passed_count + 1))
    return
  fi

  # in a condition, bash would ignore the command's set -e
  set +e
  (set -e; "$@") </dev/null; code=$?
  set -e

  if [ "$code" = 0 ]; then
    echo "$key" >>"$record"
    passed_count=$((passed_count + 1))
    say "$name: passed in $((EPOCHSECONDS - began))s"
  else
    failed_parts+=("$name")
    say "$name: FAILED after $((EPOCHSECONDS - began))s"
  fi
}

conclude() {
  local names; printf -v names '%s, ' "${failed_parts[@]}"
  [ ${#failed_parts[@]} = 0 ] || fail "$passed_count passed, ${#failed_parts[@]} failed: ${names%, }. The same command repeats only what has failed"
  [ "$passed_count" -gt 0 ] || fail "nothing was run"
  say "$passed_count passed"
}
