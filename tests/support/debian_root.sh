# For scripts that need another Debian: `. tests/support/debian_root.sh`, then `install_debian RELEASE DIR` installs it
# there, from where this machine's apt gets its packages. Needs root.

install_debian() {
    scripts/deps debootstrap
    # shellcheck disable=SC2016 # apt-get replaces it
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
    [ -n "$mirror" ] || {
        echo "apt knows no mirror of Debian: run apt-get update" >&2
        return 1
    }
    rm -rf "$2.new"
    mkdir -p "$(dirname "$2")"
    debootstrap --variant=minbase "$1" "$2.new" "$mirror"
    apt-config dump Acquire >"$2.new/etc/apt/apt.conf.d/acquire" # a proxy, for example
    mv "$2.new" "$2"
}
