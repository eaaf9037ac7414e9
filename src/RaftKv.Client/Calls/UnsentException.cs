using Grpc.Core;

namespace RaftKv.Client.Calls;

/// <summary>An attempt has failed before its request was sent, whatever the status says.</summary>
internal sealed class UnsentException(Status status) : RpcException(status);
