FROM node:24 AS build
ARG VERSION=1
WORKDIR /src
COPY main.js .
RUN npm run build

FROM debian:12-slim
COPY --from=build /src/dist /app
ENV MODE=production
LABEL team=shop
USER 1000
WORKDIR /app
EXPOSE 8080
VOLUME /data
STOPSIGNAL SIGINT
SHELL ["sh", "-c"]
ONBUILD RUN true
HEALTHCHECK --interval=10s --timeout=2s --start-period=5s --start-interval=1s --retries=2 CMD ["app", "--check"]
ENTRYPOINT ["app"]
CMD ["serve"]
