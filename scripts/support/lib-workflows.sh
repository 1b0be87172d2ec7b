# shellcheck shell=bash
# Runs a workflow and compares the run with a stated result. Sourced after lib-verify.sh, not run.

print_table_head() { printf '| workflow | stated | seen | seconds | |\n|---|---|---|---|---|\n'; }

# judgements ARTIFACTS: those that are not a pass, as a JSON array. Of the invariants that know a bug by themselves, only $ISSUE counts
judgements() {
  # a violation ends the run, which may leave other invariants without their evidence
  jq -n '[inputs | select(.type == "judged" and (.judgement.verdict | IN("pass", "not-applicable") | not))
    | select(.task != "invariants" or .judgement.verdict == "fail" or (.judgement.name | startswith("known bad"))
      or (.judgement.verdict == "known" and (.judgement.saw | startswith("\(env.ISSUE):"))))
    | .judgement]' "$1/events.jsonl"
}

# is_as_stated STATED EXIT_CODE, with the judgements on standard input. STATED is one of:
#   succeeds                 exit code 0, which a known bug has too
#   passed                   exit code 0 without a known bug
#   known                    it fails as its `knownBad` says, or an invariant reports $ISSUE
#   not as known             its `knownBad` is refuted
#   fails: JUDGEMENT: TEXT   only judgements fail whose name begins with JUDGEMENT, and which have seen TEXT. A verdict on damage only
#                            describes such a failure further
is_as_stated() {
  jq -e --arg stated "$1" --argjson code "$2" '
    def known_bad($verdict): any(.verdict == $verdict and (.name | startswith("known bad")));
    def is_known: known_bad("known") or any(.verdict == "known" and (.saw | startswith("\(env.ISSUE):")));
    if $stated == "succeeds" then $code == 0
    elif $stated == "passed" then $code == 0 and (is_known | not)
    elif $stated == "known" then $code == 0 and is_known
    elif $stated == "not as known" then $code == 100 and known_bad("fail")
    else
      [$stated | capture("^fails: (?<name>.+?): (?<text>.+)$")][0] as {$name, $text}
      | map(.name |= sub("^I[0-9]+ "; ""))
      | map(select(.name | startswith($name // "") or (startswith("damage-") | not)))
      | $name != null and $code == 100 and length > 0
        and all(.verdict == "fail" and (.name | startswith($name)) and (.saw | contains($text)))
    end' >/dev/null
}

# check_workflow LABEL STATED ARTIFACTS ARGUMENT...: calls `joinder run`, prints a row of the table, and fails unless it is as stated,
# and its replay comes to the same verdicts
check_workflow() {
  local label=$1 stated=$2 artifacts=$3 began=$EPOCHSECONDS code=0 judged details=", no record" result=WRONG; shift 3
  rm -rf "${artifacts:?}"
  mkdir -p "${artifacts%/*}"
  "$JOINDER" run "$@" --artifacts "$artifacts" >"$artifacts.log" 2>&1 || code=$?

  if judged=$(judgements "$artifacts" 2>>"$artifacts.log"); then
    details=$(jq -r 'map("; \(.verdict): \(.name): \(.saw | gsub("[|\n]"; " ") | .[:120])") | unique | join("")' <<<"$judged")
    if is_as_stated "$stated" "$code" <<<"$judged"; then result="as stated"; fi
    if "$JOINDER" report "$artifacts" 2>&1 | grep -F 'judged again' >>"$artifacts.log"; then
      details+="; its replay differs" result=WRONG
    fi
  fi

  echo "| $label | $stated | exit code $code$details | $((EPOCHSECONDS - began)) | $result |"
  [ "$result" != WRONG ] || fail "$label is not as stated; see ${artifacts#"$ROOT/"}.log"
}
