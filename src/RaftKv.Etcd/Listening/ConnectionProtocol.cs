namespace RaftKv.Etcd.Listening;

/// <summary>A client's protocol, detected from its first bytes.</summary>
internal enum ConnectionProtocol
{
    Http1,
    Http2,
    Tls,
}
