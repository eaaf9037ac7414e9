using System.Runtime.InteropServices;
using Grpc.Core;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Gateway;

namespace RaftKv.Etcd.Calls;

/// <summary>Bounds each connection's calls of a kind that has priority over other writes, so that one client leaves room for the others.</summary>
internal sealed class ConnectionCallLimiter
{
    public const int CallsPerConnectionMax = 16 * 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, int> _callCountsByConnection = [];

    /// <summary>Counts a call until the result is disposed of.</summary>
    /// <exception cref="RpcException">The connection has reached the limit.</exception>
    public Permit Enter(ServerCallContext context) => Enter(context.ResolveHttpContext().Connection.Id ?? "");

    /// <inheritdoc cref="Enter(ServerCallContext)"/>
    public Permit Enter(string connectionId)
    {
        lock (_lock)
        {
            ref int callCount = ref CollectionsMarshal.GetValueRefOrAddDefault(_callCountsByConnection, connectionId, out _);
            if (callCount < CallsPerConnectionMax)
            {
                callCount++;
                return new Permit(this, connectionId);
            }
        }
        throw new Status(StatusCode.ResourceExhausted, WriteStatusMessages.TooManyRequests).ToException();
    }

    private void Leave(string connectionId)
    {
        lock (_lock)
        {
            if (--_callCountsByConnection[connectionId] == 0)
                _callCountsByConnection.Remove(connectionId);
        }
    }

    /// <summary>One counted call. The default value counts nothing.</summary>
    internal readonly struct Permit(ConnectionCallLimiter? owner, string connectionId) : IDisposable
    {
        public void Dispose() => owner?.Leave(connectionId);
    }
}
