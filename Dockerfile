# Builds mockd using only Docker. See docs/install.md for how to use the results.
#     docker build -t mockd .                             build the container image
#     docker build --target files --output files .        export the release artifacts to ./files
FROM condaforge/miniforge3 AS toolchain
COPY scripts/toolchain /
RUN /toolchain /opt/toolchain

FROM debian:trixie AS source
RUN apt-get update && apt-get install --yes --no-install-recommends ca-certificates git make python3
COPY --from=toolchain /opt/toolchain /opt/toolchain
ENV PATH=/opt/toolchain/bin:$PATH
COPY . /source
WORKDIR /source

FROM source AS programs
RUN make image-files

FROM source AS release
RUN make release

FROM scratch AS files
COPY --from=release /source/build/release-files /

FROM scratch AS image
COPY --from=programs /source/build/image-files /
ENV PATH=/bin
EXPOSE 7710-7713
ENTRYPOINT ["/bin/mockd", "--bind", "0.0.0.0,-::", "--control-bind", "0.0.0.0,-::"]
