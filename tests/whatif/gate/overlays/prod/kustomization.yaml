resources: [../../base]
namespace: shop
namePrefix: prod-
images: [{ name: web, newTag: "1.0" }]
