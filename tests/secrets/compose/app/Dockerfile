FROM node:22
ARG TOKEN
ARG OTHER
COPY . /app
RUN install --token "$TOKEN"
CMD ["node", "main.js"]
