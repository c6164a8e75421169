apiVersion: v2
name: quorate
description: One key authority, aggregator or party of Quorate, a secure-aggregation service
type: application
version: 0.10.0
appVersion: 0.10.0
