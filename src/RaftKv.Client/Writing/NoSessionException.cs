namespace RaftKv.Client.Writing;

/// <summary>A write cannot use a session, and was definitely not applied. It must be sent as a plain etcd call.</summary>
internal sealed class NoSessionException : Exception;
