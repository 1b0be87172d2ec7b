# jq -rs: the rows of scripts/bench to a Markdown table of medians.
def median: sort | if length == 0 then null else (.[(length - 1) / 2 | floor] + .[length / 2 | floor]) / 2 end;
def rounded($factor): . * $factor | round / $factor;
def cell($factor; $unit): if . == null then "–" else "\(rounded($factor))\($unit)" end;
def ratio($other): if . == null or $other == null then null else . / $other end;
def values_of($tool; $key): map(select(.tool == $tool) | .[$key] | values);

. as $rows
| (reduce .[].tool as $tool ([]; if any(. == $tool) then . else . + [$tool] end)) as $tools
| (values_of("older joinder"; "ready") | median) as $older
| ([values_of("kind", "kinder"; "ready") | median | values] | min) as $faster_other
| "| | runs | until Ready | least to most | of the older joinder | of kind or kinder, the faster | processor time | of it joinder and agents | joinder's memory |",
  "|---|---|---|---|---|---|---|---|---|",
  ($tools[] as $tool
    | ($rows | values_of($tool; "ready")) as $times
    | ($rows | values_of($tool; "failed") | length) as $failures
    | [
        $tool,
        "\($times | length)\(if $failures > 0 then ", and \($failures) failed" else "" end)",
        ($times | median | cell(10; " s")),
        "\($times | min | cell(1; "")) to \($times | max | cell(1; " s"))",
        ($times | median | ratio($older) | cell(100; "")),
        ($times | median | ratio($faster_other) | cell(100; "")),
        ($rows | values_of($tool; "cpu") | median | cell(1; " s")),
        ($rows | values_of($tool; "own_percent") | median | cell(10; " %")),
        ($rows | values_of($tool; "own_mib") | median | cell(1; " MiB"))
      ]
    | "| \(join(" | ")) |")
