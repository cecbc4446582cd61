#!/bin/bash
# manual-blocks.sh SOURCE: every block of commands in README and manual has a name, by which some test asks for it.
cd "$1" || exit 1
passed=0 failed=0
programs='member|walctl|snapctl|boltctl|peerbench|etcdctl|apt|systemctl|cmake|curl|export|podman|\./scripts/.*|tests/.*'
refuse() { echo "FAILED: $*"; failed=$((failed + 1)); }

for name in $(sed -n 's/^```sh //p' README.md docs/*.md | sort | uniq -d); do refuse "two blocks are named \"$name\""; done
for page in README.md docs/*.md; do
  while IFS= read -r line; do refuse "$page: fence it as \`\`\`sh NAME, and let a test type it: $line"; done < <(
    awk '/^```/ { fenced = !fenced; named = $2 != ""; next } fenced ? !named : /^    /' "$page" | grep -E "^ *($programs) ")
  mapfile -t typists < <(grep -rlE "block (\.\./)?$(basename "$page" .md) " --include='*.sh' tests)
  while read -r name; do
    asked="\\b(block [^ ]+|page|on_node|for proxy in)( [a-z-]+)* $name([^a-z-]|\$)|\\[$name\\]="
    if grep -qE "$asked" "${typists[@]}" /dev/null; then passed=$((passed + 1)); else refuse "$page: no test types \"$name\""; fi
  done < <(sed -n 's/^```sh //p' "$page")
done
echo "$passed passed, $failed failed, 0 skipped"
exit $((failed > 0))
