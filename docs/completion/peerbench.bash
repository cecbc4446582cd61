# bash completion of peerbench(1); generated from the command definitions.
_peerbench() {
  local word=${COMP_WORDS[COMP_CWORD]} last=${COMP_WORDS[COMP_CWORD-1]}
  local path=peerbench i
  # `--option=value` comes as three words
  if [ "$word" = '=' ]; then word=; elif [ "$last" = '=' ]; then last=${COMP_WORDS[COMP_CWORD-2]}; fi
  for ((i = 1; i < COMP_CWORD; i++)); do
    case "$path ${COMP_WORDS[i]}" in
    'peerbench channels') path='peerbench channels' ;;
    'peerbench doctor') path='peerbench doctor' ;;
    'peerbench top') path='peerbench top' ;;
    'peerbench serve') path='peerbench serve' ;;
    'peerbench link') path='peerbench link' ;;
    'peerbench compare') path='peerbench compare' ;;
    'peerbench heartbeat') path='peerbench heartbeat' ;;
    'peerbench mix') path='peerbench mix' ;;
    esac
  done
  case "$last" in
  --output | -o) COMPREPLY=($(compgen -W 'text json table' -- "$word")); return ;;
  --write-out | -w) return ;;
  --against) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --scratch) COMPREPLY=($(compgen -d -- "$word")); return ;;
  --snapshot-rate) return ;;
  --cacert) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --cert) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --key) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --plot) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --target) return ;;
  --rate) return ;;
  --duration) return ;;
  --warm-up) return ;;
  --saturation) return ;;
  --append-bytes) return ;;
  --sizes) return ;;
  --snapshot-size) return ;;
  --snapshots) return ;;
  --data-dir) COMPREPLY=($(compgen -d -- "$word")); return ;;
  --peers) return ;;
  --endpoints) return ;;
  --interval) return ;;
  --period) COMPREPLY=($(compgen -W 'minute hour' -- "$word")); return ;;
  --limit) return ;;
  --user) return ;;
  --password) return ;;
  --dial-timeout) return ;;
  --command-timeout) return ;;
  --listen) return ;;
  --database-size) return ;;
  --remote) return ;;
  --heartbeat-interval) return ;;
  --gaps) return ;;
  --election-timeout) return ;;
  --profile) COMPREPLY=($(compgen -f -- "$word")); return ;;
  --seed) return ;;
  esac
  case "$path" in
  'peerbench') COMPREPLY=($(compgen -W 'channels doctor top serve link compare heartbeat mix --output --write-out --no-progress --help --help-all' -- "$word")) ;;
  'peerbench channels') COMPREPLY=($(compgen -W '--output --write-out --no-progress --self --against --scratch --keep-data --tls --snapshot-rate --cacert --cert --key --insecure-skip-tls-verify --plot --target --rate --duration --warm-up --saturation --append-bytes --sizes --snapshot-size --snapshots --limits --help --help-all' -- "$word")) ;;
  'peerbench doctor') COMPREPLY=($(compgen -W '--output --write-out --no-progress --data-dir --peers --cacert --cert --key --insecure-skip-tls-verify --duration --help --help-all' -- "$word")) ;;
  'peerbench top') COMPREPLY=($(compgen -W '--output --write-out --no-progress --endpoints --once --follow --interval --period --limit --cacert --cert --key --insecure-skip-tls-verify --insecure-transport --user --password --dial-timeout --command-timeout --help --help-all' -- "$word")) ;;
  'peerbench serve') COMPREPLY=($(compgen -W '--output --write-out --no-progress --listen --cacert --cert --key --snapshot-rate --help --help-all' -- "$word")) ;;
  'peerbench link') COMPREPLY=($(compgen -W '--output --write-out --no-progress --listen --database-size --cacert --cert --key --insecure-skip-tls-verify --rate --duration --warm-up --saturation --append-bytes --sizes --snapshot-size --snapshots --snapshot-rate --plot --help --help-all' -- "$word")) ;;
  'peerbench compare') [[ $word == -* ]] || { COMPREPLY=($(compgen -f -- "$word")); return; }
    COMPREPLY=($(compgen -W '--output --write-out --no-progress --help --help-all' -- "$word")) ;;
  'peerbench heartbeat') COMPREPLY=($(compgen -W '--output --write-out --no-progress --self --against --scratch --keep-data --tls --snapshot-rate --remote --listen --database-size --cacert --cert --key --insecure-skip-tls-verify --plot --snapshot-size --heartbeat-interval --gaps --election-timeout --no-contrast --help --help-all' -- "$word")) ;;
  'peerbench mix') COMPREPLY=($(compgen -W '--output --write-out --no-progress --self --against --scratch --keep-data --tls --snapshot-rate --remote --listen --database-size --cacert --cert --key --insecure-skip-tls-verify --plot --profile --data-dir --rate --duration --warm-up --seed --help --help-all' -- "$word")) ;;
  esac
}
complete -o filenames -F _peerbench peerbench
