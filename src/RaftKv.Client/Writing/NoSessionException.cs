namespace RaftKv.Client.Writing;

/// <summary>A write cannot have a session, and has surely not happened: it is to be sent as etcd takes it.</summary>
internal sealed class NoSessionException : Exception;
