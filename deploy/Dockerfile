# An image with `sim`. At the top of the repository: docker build -f deploy/Dockerfile -t clustersim .
FROM rust:1.100-bookworm AS build
WORKDIR /source
COPY . .
RUN cargo build --locked --profile dist

FROM debian:bookworm-slim
COPY --from=build /source/target/dist/sim /usr/local/bin/sim
USER 65532:65532
ENTRYPOINT ["sim"]
