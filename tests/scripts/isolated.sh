# Sourced first: runs the script again with a network, mounts and processes of its own. So it may use the ports and addresses
# that the manual names, and all that it starts ends with it. Bash.
if [ -z "${TRUSS_ISOLATED:-}" ]; then
  isolate=(unshare --net --mount --pid --fork --kill-child --mount-proc)
  [ "$(id -u)" = 0 ] || isolate+=(--map-root-user)
  "${isolate[@]}" ip link set lo up 2>/dev/null || { echo "SKIPPED: no network namespaces here"; exit 0; }
  TRUSS_ISOLATED=1 exec "${isolate[@]}" bash "$0" "$@"
fi
ip link set lo up
