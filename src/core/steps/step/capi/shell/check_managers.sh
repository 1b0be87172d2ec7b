# shellcheck shell=sh
# Fails if one of Cluster API's managers has ended, and is not about to be restarted.
# `$1`: the managers' folder; their names follow.
cd "$1" && shift && for manager; do
  case $(systemctl is-active "$manager") in
    active | activating | deactivating) ;;
    *) echo "Cluster API's manager $manager has ended:"; tail -n 5 "log/$manager.log"; exit 1 ;;
  esac
done
