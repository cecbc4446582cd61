# bash completion of snapctl(1); generated from the command definitions.
_snapctl() {
  local word=${COMP_WORDS[COMP_CWORD]} last=${COMP_WORDS[COMP_CWORD-1]}
  local path=snapctl i
  # `--option=value` comes as three words
  if [ "$word" = '=' ]; then word=; elif [ "$last" = '=' ]; then last=${COMP_WORDS[COMP_CWORD-2]}; fi
  for ((i = 1; i < COMP_CWORD; i++)); do
    case "$path ${COMP_WORDS[i]}" in
    'snapctl save') path='snapctl save' ;;
    'snapctl cut') path='snapctl cut' ;;
    'snapctl status') path='snapctl status' ;;
    'snapctl hashkv') path='snapctl hashkv' ;;
    'snapctl verify') path='snapctl verify' ;;
    'snapctl restore') path='snapctl restore' ;;
    'snapctl diff') path='snapctl diff' ;;
    'snapctl get') path='snapctl get' ;;
    'snapctl undelete') path='snapctl undelete' ;;
    'snapctl history') path='snapctl history' ;;
    'snapctl archive') path='snapctl archive' ;;
    'snapctl keygen') path='snapctl keygen' ;;
    'snapctl drill') path='snapctl drill' ;;
    'snapctl prune') path='snapctl prune' ;;
    'snapctl base-backup') path='snapctl base-backup' ;;
    esac
  done
  case "$last" in
  --output | -o) COMPREPLY=($(compgen -W 'text json table' -- "$word")); return ;;
  --write-out | -w) return ;;
  --retries) return ;;
  --scratch) COMPREPLY=($(compgen -d -- "$word")); return ;;
  --endpoints) return ;;
  --cacert) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --cert) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --key) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --user) return ;;
  --password) return ;;
  --dial-timeout) return ;;
  --command-timeout) return ;;
  --consistency) COMPREPLY=($(compgen -W 'l s' -- "$word")); return ;;
  --wal-dir) COMPREPLY=($(compgen -d -- "$word")); return ;;
  --max-age) return ;;
  --rev) return ;;
  --data-dir) COMPREPLY=($(compgen -d -- "$word")); return ;;
  --name) return ;;
  --initial-cluster) return ;;
  --initial-cluster-token) return ;;
  --initial-advertise-peer-urls) return ;;
  --initial-memory-map-size) return ;;
  --timeout) return ;;
  --bump-revision) return ;;
  --from) COMPREPLY=($(compgen -d -- "$word")); return ;;
  --at) return ;;
  --timeline) return ;;
  --retry-for) return ;;
  --decrypt-with) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --prefix) return ;;
  --only) return ;;
  --rev-a) return ;;
  --rev-b) return ;;
  --at-a) return ;;
  --at-b) return ;;
  --descriptors) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --namespace) return ;;
  --deleted-at) return ;;
  --if-changed) COMPREPLY=($(compgen -W 'refuse skip overwrite' -- "$word")); return ;;
  --since) return ;;
  --to) COMPREPLY=($(compgen -d -- "$word")); return ;;
  --encrypt-to) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --every) return ;;
  --keep) return ;;
  --keep-bases) return ;;
  --base-every) return ;;
  --hash-every) return ;;
  --new-timeline) return ;;
  --listen-metrics) return ;;
  --s3-sse) return ;;
  --s3-sse-kms-key-id) return ;;
  --member) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --metrics) COMPREPLY=($(compgen -f -- "$word")); return ;;
  esac
  case "$path" in
  'snapctl') COMPREPLY=($(compgen -W 'save cut status hashkv verify restore diff get undelete history archive keygen drill prune base-backup --output --write-out --no-progress --help --help-all' -- "$word")) ;;
  'snapctl save') [[ $word == -* ]] || { COMPREPLY=($(compgen -f -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --retries --keep-free-pages --scratch --endpoints --cacert --cert --key --insecure-skip-tls-verify --insecure-transport --user --password --dial-timeout --command-timeout --consistency --help --help-all' -- "$word")) ;;
  'snapctl cut') [[ $word == -* ]] || { COMPREPLY=($(compgen -f -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --in-use --scratch --wal-dir --help --help-all' -- "$word")) ;;
  'snapctl status') [[ $word == -* ]] || { COMPREPLY=($(compgen -f -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --check-hash --skip-hash-check --max-age --scratch --wal-dir --help --help-all' -- "$word")) ;;
  'snapctl hashkv') [[ $word == -* ]] || { COMPREPLY=($(compgen -f -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --rev --skip-hash-check --scratch --wal-dir --help --help-all' -- "$word")) ;;
  'snapctl verify') [[ $word == -* ]] || { COMPREPLY=($(compgen -f -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --skip-hash-check --scratch --help --help-all' -- "$word")) ;;
  'snapctl restore') [[ $word == -* ]] || { COMPREPLY=($(compgen -f -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --data-dir --wal-dir --name --initial-cluster --all-members --initial-cluster-token --initial-advertise-peer-urls --skip-hash-check --initial-memory-map-size --timeout --dry-run --keep-revisions --bump-revision --mark-compacted --from --at --rev --allow-outdated-auth --timeline --retry-for --decrypt-with --scratch --help --help-all' -- "$word")) ;;
  'snapctl diff') [[ $word == -* ]] || { COMPREPLY=($(compgen -f -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --prefix --only --rev --rev-a --rev-b --at-a --at-b --touched --values --redact --skip-hash-check --wal-dir --timeline --retry-for --decrypt-with --scratch --changes --pretty --objects --descriptors --cacert --cert --key --insecure-skip-tls-verify --insecure-transport --user --password --dial-timeout --command-timeout --consistency --help --help-all' -- "$word")) ;;
  'snapctl get') COMPREPLY=($(compgen -W '--output --write-out --no-progress --prefix --only --rev --at --keys-only --unencrypted --value-only --redact --skip-hash-check --wal-dir --timeline --retry-for --decrypt-with --scratch --pretty --objects --descriptors --cacert --cert --key --insecure-skip-tls-verify --insecure-transport --user --password --dial-timeout --command-timeout --consistency --help --help-all' -- "$word")) ;;
  'snapctl undelete') COMPREPLY=($(compgen -W '--output --write-out --no-progress --prefix --only --namespace --from --endpoints --deleted-at --rev --at --if-changed --unguarded --dry-run --wal-dir --timeline --retry-for --decrypt-with --scratch --cacert --cert --key --insecure-skip-tls-verify --insecure-transport --user --password --dial-timeout --command-timeout --consistency --help --help-all' -- "$word")) ;;
  'snapctl history') COMPREPLY=($(compgen -W '--output --write-out --no-progress --prefix --only --since --redact --changes --pretty --objects --descriptors --wal-dir --timeline --retry-for --decrypt-with --scratch --cacert --cert --key --insecure-skip-tls-verify --insecure-transport --user --password --dial-timeout --command-timeout --consistency --help --help-all' -- "$word")) ;;
  'snapctl archive') COMPREPLY=($(compgen -W '--output --write-out --no-progress --to --encrypt-to --every --keep --keep-bases --base-every --hash-every --new-timeline --listen-metrics --s3-sse --s3-sse-kms-key-id --scratch --endpoints --cacert --cert --key --insecure-skip-tls-verify --insecure-transport --user --password --dial-timeout --command-timeout --help --help-all' -- "$word")) ;;
  'snapctl keygen') [[ $word == -* ]] || { COMPREPLY=($(compgen -f -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --help --help-all' -- "$word")) ;;
  'snapctl drill') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --member --metrics --max-age --decrypt-with --scratch --help --help-all' -- "$word")) ;;
  'snapctl prune') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --keep --keep-bases --trust-clock --dry-run --help --help-all' -- "$word")) ;;
  'snapctl base-backup') [[ $word == -* ]] || { COMPREPLY=($(compgen -d -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --timeout --help --help-all' -- "$word")) ;;
  esac
}
complete -o filenames -F _snapctl snapctl
