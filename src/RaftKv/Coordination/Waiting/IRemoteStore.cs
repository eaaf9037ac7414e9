using Microsoft.Extensions.Logging;
using RaftKv.Calls;

namespace RaftKv.Coordination;

/// <summary>The network client. Coordination over it uses the client's clock, and the scheduler behind that clock.</summary>
internal interface IRemoteStore
{
    TimeProvider TimeProvider { get; }

    ILogger Logger { get; }

    bool IsClosed { get; }

    WriteQueues? WriteQueues => null;

    LeaderLossMonitor? LeaderLossMonitor => null;

    /// <summary>Whether the server offers only etcd's API. This is known after the first write.</summary>
    bool IsPlainEtcd { get; }

    /// <summary>The record of a restore that the server reported when the client last opened a session for its writes.</summary>
    RestoreRecord LastKnownRestore { get; }

    /// <summary>Reads the record of a restore from the server.</summary>
    ValueTask<RestoreRecord> ReadRestoreAsync(CancellationToken cancellationToken);

    /// <summary>Reads what identifies the server's history.</summary>
    ValueTask<HistoryId> ReadHistoryIdAsync(CancellationToken cancellationToken) => default;
}
