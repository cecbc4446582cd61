#!/bin/bash
# pictures.sh BUILD_DIR: has headless Chromium draw /ui as BUILD_DIR/ui/*.png: made-up clusters, wide, on a phone and in the dark, and
# the page of a running member that holds keys which would like to be markup. Fails if one of them runs a script.
set -uo pipefail
source "$(dirname "$0")/../scripts/lib.sh"
out=$(realpath "$1")/ui browser=${CHROMIUM:-$(command -v chromium-headless-shell || command -v chromium || command -v chromium-browser || command -v google-chrome)}
[ -n "$browser" ] || { echo "SKIPPED: no Chromium"; exit 0; }
need_oracle
mkdir -p "$out"
passed=0 failed=0

browse() {
  local flags=(--headless --disable-gpu --disable-quic --no-first-run --disable-background-networking --disable-component-update
    --disable-sync --hide-scrollbars "--user-data-dir=$WORK/browser")
  [ "$(id -u)" != 0 ] || flags+=(--no-sandbox)
  timeout 60 "$browser" "${flags[@]}" "$@" 2>/dev/null
}
# draw NAME URL SIZE [FLAGS...]
draw() {
  local name=$1 url=$2 size=$3
  shift 3
  rm -f "$out/$name.png"
  browse "--window-size=$size" "--screenshot=$out/$name.png" "$@" "$url"
  if [ -s "$out/$name.png" ]; then passed=$((passed + 1)); else failed=$((failed + 1)) && echo "FAILED: no picture of $name"; fi
}

"$TRUSS_BIN/truss_ui_pages" "$out"
for page in calm troubled alone stuck; do
  draw "$page" "file://$out/$page.html" 1200,1500
  draw "$page-phone" "file://$out/$page.html" 500,2600
  draw "$page-dark" "file://$out/$page.html" 1200,1500 --force-dark-mode
done

choose_ports
page=http://$ENDPOINT
choose_ports
start_server member "$WORK/data" --listen-metrics-urls "$page" || failed=$((failed + 1))
evil='<script>document.title="run"</script><img src=x onerror=document.title="run">'
for i in $(seq 25); do ctl put "/registry/pods/$i" "$evil" >/dev/null; ctl put "$evil/$i" x >/dev/null; done
draw member "$page/ui" 1200,1500
if browse --dump-dom "$page/ui" | grep -q '<title>Truss member</title>'; then
  passed=$((passed + 1))
else
  failed=$((failed + 1)) && echo "FAILED: a key ran as a script, or there is no page"
fi
echo "pictures in $out"
echo "$passed passed, $failed failed, 0 skipped"
exit $((failed > 0))
