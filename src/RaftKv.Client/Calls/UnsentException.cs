using Grpc.Core;

namespace RaftKv.Client.Calls;

/// <summary>An attempt failed before its request was sent, regardless of the status.</summary>
internal sealed class UnsentException(Status status) : RpcException(status);
