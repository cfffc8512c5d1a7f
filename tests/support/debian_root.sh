# Source this file to get `install_debian RELEASE DIR`, which bootstraps a Debian release into DIR from the host's apt
# mirror. Requires root.
# shellcheck shell=sh

install_debian() {
    scripts/deps debootstrap
    # shellcheck disable=SC2016 # $(REPO_URI) is expanded by apt-get, not by the shell
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Label: Debian' | head -n 1)
    [ -n "$mirror" ] || {
        echo "no Debian mirror found in the apt index; run apt-get update" >&2
        return 1
    }
    rm -rf "$2.new"
    mkdir -p "$(dirname "$2")"
    debootstrap --variant=minbase "$1" "$2.new" "$mirror"
    apt-config dump Acquire >"$2.new/etc/apt/apt.conf.d/acquire" # inherit the host's proxy and download settings
    mv "$2.new" "$2"
}

# Gives the system in DIR the host's micromamba and CA certificates, so that scripts/toolchain can run there.
install_micromamba() {
    micromamba=$(command -v micromamba) || {
        echo "micromamba is not installed; get it from conda-forge" >&2
        return 1
    }
    install -D "$micromamba" "$1/usr/local/bin/micromamba"
    install -D --mode=644 /etc/ssl/certs/ca-certificates.crt "$1/etc/ssl/certs/ca-certificates.crt"

    # Installing ca-certificates rebuilds that file, and keeps only the additions that are in this directory.
    install -D --mode=644 /etc/ssl/certs/ca-certificates.crt "$1/usr/local/share/ca-certificates/host.crt"
}
