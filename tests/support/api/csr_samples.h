/* Requests for certificates as `openssl req -new` writes them, by what they ask for. Their keys are thrown away. */
#ifndef TESTS_SUPPORT_API_CSR_SAMPLES_H
#define TESTS_SUPPORT_API_CSR_SAMPLES_H

/* O = devs, O = ops, CN = jane */
#define CSR_CLIENT                                                                                                     \
    "-----BEGIN CERTIFICATE REQUEST-----\n"                                                                            \
    "MIHmMIGOAgEAMCwxDTALBgNVBAoMBGRldnMxDDAKBgNVBAoMA29wczENMAsGA1UE\n"                                               \
    "AwwEamFuZTBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABA0x6yzVH7oR2oiK5Z8L\n"                                               \
    "VwPB85sD5FPa/ITplD/7e+YH7RMFEkDAd/01Im18ihE+PxCwKTO377jAfzX3ZlNV\n"                                               \
    "cF6gADAKBggqhkjOPQQDAgNHADBEAiAIPXmkVTOJ64o73z4jfVTMiM3vIyarAehD\n"                                               \
    "XRvChHn2GQIgdQFP78FIZnjBlaSKbeQizt27pdP+OozB+XZVoeuXmUg=\n"                                                       \
    "-----END CERTIFICATE REQUEST-----\n"
/* O = devs, O = system:masters, CN = eve */
#define CSR_MASTERS                                                                                                    \
    "-----BEGIN CERTIFICATE REQUEST-----\n"                                                                            \
    "MIHxMIGYAgEAMDYxDTALBgNVBAoMBGRldnMxFzAVBgNVBAoMDnN5c3RlbTptYXN0\n"                                               \
    "ZXJzMQwwCgYDVQQDDANldmUwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQNMess\n"                                               \
    "1R+6EdqIiuWfC1cDwfObA+RT2vyE6ZQ/+3vmB+0TBRJAwHf9NSJtfIoRPj8QsCkz\n"                                               \
    "t++4wH8192ZTVXBeoAAwCgYIKoZIzj0EAwIDSAAwRQIhAOISm81199jTW130ysfa\n"                                               \
    "3ssZa2JWY0STW37KPWvxRlJlAiBo20/rJa+FYfs2JJHMaldY3TLodLPCs8Kh2v71\n"                                               \
    "PwUXWQ==\n"                                                                                                       \
    "-----END CERTIFICATE REQUEST-----\n"
/* O = system:nodes, CN = system:node:n1 */
#define CSR_NODE                                                                                                       \
    "-----BEGIN CERTIFICATE REQUEST-----\n"                                                                            \
    "MIHrMIGSAgEAMDAxFTATBgNVBAoMDHN5c3RlbTpub2RlczEXMBUGA1UEAwwOc3lz\n"                                               \
    "dGVtOm5vZGU6bjEwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQNMess1R+6EdqI\n"                                               \
    "iuWfC1cDwfObA+RT2vyE6ZQ/+3vmB+0TBRJAwHf9NSJtfIoRPj8QsCkzt++4wH81\n"                                               \
    "92ZTVXBeoAAwCgYIKoZIzj0EAwIDSAAwRQIhAIm2k1y8K84cyNNdqsduTfTFHvNl\n"                                               \
    "KR1Ciwwe8kLKyrP6AiAJMeCMTjLRNsDxYkz53LRZi1Ij4UHtFxV+/I+MHu0aLQ==\n"                                               \
    "-----END CERTIFICATE REQUEST-----\n"
/* O = system:nodes, O = devs, CN = system:node:n1 */
#define CSR_NODE_OF_TWO_GROUPS                                                                                         \
    "-----BEGIN CERTIFICATE REQUEST-----\n"                                                                            \
    "MIH7MIGhAgEAMD8xFTATBgNVBAoMDHN5c3RlbTpub2RlczENMAsGA1UECgwEZGV2\n"                                               \
    "czEXMBUGA1UEAwwOc3lzdGVtOm5vZGU6bjEwWTATBgcqhkjOPQIBBggqhkjOPQMB\n"                                               \
    "BwNCAAQNMess1R+6EdqIiuWfC1cDwfObA+RT2vyE6ZQ/+3vmB+0TBRJAwHf9NSJt\n"                                               \
    "fIoRPj8QsCkzt++4wH8192ZTVXBeoAAwCgYIKoZIzj0EAwIDSQAwRgIhAJP23HrA\n"                                               \
    "dzZXhsHix3Kpd1k3UMyz5PBcnkVDjr6HyFD6AiEAtCIEljyb9H1wHb0u2JH3/c67\n"                                               \
    "L4xXCTzfZmTXRyncnco=\n"                                                                                           \
    "-----END CERTIFICATE REQUEST-----\n"
/* O = system:nodes, CN = n1 */
#define CSR_NODE_UNNAMED                                                                                               \
    "-----BEGIN CERTIFICATE REQUEST-----\n"                                                                            \
    "MIHgMIGGAgEAMCQxFTATBgNVBAoMDHN5c3RlbTpub2RlczELMAkGA1UEAwwCbjEw\n"                                               \
    "WTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQNMess1R+6EdqIiuWfC1cDwfObA+RT\n"                                               \
    "2vyE6ZQ/+3vmB+0TBRJAwHf9NSJtfIoRPj8QsCkzt++4wH8192ZTVXBeoAAwCgYI\n"                                               \
    "KoZIzj0EAwIDSQAwRgIhANDh/V1UMFsHs6b1KhEWpK+eKgBB5K12L0ZUshHOehug\n"                                               \
    "AiEA5R+noJFCkP//N8bgJC8xTanZZTPgbp+iuyOaK2CCnqI=\n"                                                               \
    "-----END CERTIFICATE REQUEST-----\n"
/* O = system:nodes, CN = system:node:n1 DNS:n1, IP Address:10.0.0.1 */
#define CSR_NODE_SERVING                                                                                               \
    "-----BEGIN CERTIFICATE REQUEST-----\n"                                                                            \
    "MIIBETCBuAIBADAwMRUwEwYDVQQKDAxzeXN0ZW06bm9kZXMxFzAVBgNVBAMMDnN5\n"                                               \
    "c3RlbTpub2RlOm4xMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEDTHrLNUfuhHa\n"                                               \
    "iIrlnwtXA8HzmwPkU9r8hOmUP/t75gftEwUSQMB3/TUibXyKET4/ELApM7fvuMB/\n"                                               \
    "NfdmU1VwXqAmMCQGCSqGSIb3DQEJDjEXMBUwEwYDVR0RBAwwCoICbjGHBAoAAAEw\n"                                               \
    "CgYIKoZIzj0EAwIDSAAwRQIhAJinz4fTktYZMIctt7CUnTb7byNQLQAVfaT1k90S\n"                                               \
    "LEcxAiB6j9Rcb1Tujw1RB/KevxTgRMsZ1knEkHIIPeY7Sx35MQ==\n"                                                           \
    "-----END CERTIFICATE REQUEST-----\n"
/* O = system:nodes, CN = system:node:n1 DNS:n1, email:a@b.c */
#define CSR_NODE_BY_EMAIL                                                                                              \
    "-----BEGIN CERTIFICATE REQUEST-----\n"                                                                            \
    "MIIBEjCBuQIBADAwMRUwEwYDVQQKDAxzeXN0ZW06bm9kZXMxFzAVBgNVBAMMDnN5\n"                                               \
    "c3RlbTpub2RlOm4xMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEDTHrLNUfuhHa\n"                                               \
    "iIrlnwtXA8HzmwPkU9r8hOmUP/t75gftEwUSQMB3/TUibXyKET4/ELApM7fvuMB/\n"                                               \
    "NfdmU1VwXqAnMCUGCSqGSIb3DQEJDjEYMBYwFAYDVR0RBA0wC4ICbjGBBWFAYi5j\n"                                               \
    "MAoGCCqGSM49BAMCA0gAMEUCIQDa7/3LZ5V0VlCc0rxkQEOlrS7y/IInhKt2gG6Z\n"                                               \
    "N0KA1wIgOfKIE7jn2kXAY0bPHmf5WlhC9GjzoAgCHCO+hwTav/U=\n"                                                           \
    "-----END CERTIFICATE REQUEST-----\n"
/* O = system:nodes, CN = system:node:n1 IP Address:10.0.0.1, URI:spiffe://a/b */
#define CSR_NODE_BY_URI                                                                                                \
    "-----BEGIN CERTIFICATE REQUEST-----\n"                                                                            \
    "MIIBGjCBwgIBADAwMRUwEwYDVQQKDAxzeXN0ZW06bm9kZXMxFzAVBgNVBAMMDnN5\n"                                               \
    "c3RlbTpub2RlOm4xMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEDTHrLNUfuhHa\n"                                               \
    "iIrlnwtXA8HzmwPkU9r8hOmUP/t75gftEwUSQMB3/TUibXyKET4/ELApM7fvuMB/\n"                                               \
    "NfdmU1VwXqAwMC4GCSqGSIb3DQEJDjEhMB8wHQYDVR0RBBYwFIcECgAAAYYMc3Bp\n"                                               \
    "ZmZlOi8vYS9iMAoGCCqGSM49BAMCA0cAMEQCIAaSeoZjn1Jx3xtzO1u1tCTf5TfW\n"                                               \
    "m4NdV7eBzi2U74aOAiAcGhzQBKOqR7nHdb1IuEbdUzDsApsvhREG6HLt1f+LSA==\n"                                               \
    "-----END CERTIFICATE REQUEST-----\n"
/* CN = jane, CN = system:admin */
#define CSR_TWO_NAMES                                                                                                  \
    "-----BEGIN CERTIFICATE REQUEST-----\n"                                                                            \
    "MIHhMIGIAgEAMCYxDTALBgNVBAMMBGphbmUxFTATBgNVBAMMDHN5c3RlbTphZG1p\n"                                               \
    "bjBZMBMGByqGSM49AgEGCCqGSM49AwEHA0IABA0x6yzVH7oR2oiK5Z8LVwPB85sD\n"                                               \
    "5FPa/ITplD/7e+YH7RMFEkDAd/01Im18ihE+PxCwKTO377jAfzX3ZlNVcF6gADAK\n"                                               \
    "BggqhkjOPQQDAgNIADBFAiACCiv0MMdkgsuVXNn648MZcmWoezoDCiwUkzGwJOhT\n"                                               \
    "qgIhAODCakZjVbBr7a26jM9ZEdTSBY1ans5vQuiSuMBFiCOX\n"                                                               \
    "-----END CERTIFICATE REQUEST-----\n"
/* CN = jane */
#define CSR_WEAK                                                                                                       \
    "-----BEGIN CERTIFICATE REQUEST-----\n"                                                                            \
    "MIHIMHQCAQAwDzENMAsGA1UEAwwEamFuZTBcMA0GCSqGSIb3DQEBAQUAA0sAMEgC\n"                                               \
    "QQDuYkDw9xVzyw+oLYFeWWZOvcrcw3q05jPm5PdOKDP0oVegDC8bI6nbshTEiOIW\n"                                               \
    "kJl7Nh8iHWwXy1zC1XDxkClZAgMBAAGgADANBgkqhkiG9w0BAQsFAANBABetaLCm\n"                                               \
    "DuZ8TnjlO+0UCzRohPGGaFLWtDPOk02blWROW/bXSxyvKnDXXn0btF95urOMo0Tm\n"                                               \
    "kCFtxZMhSa4uvA0=\n"                                                                                               \
    "-----END CERTIFICATE REQUEST-----\n"

#endif
