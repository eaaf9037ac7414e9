using Microsoft.Extensions.Logging;
using RaftKv.Coordination;

namespace RaftKv.Tests.Coordination;

/// <summary>An <see cref="Interposed"/> that coordination treats as a network client with the member's simulated clock and scheduler.</summary>
internal sealed class InterposedClient(KeyValueStore member) : Interposed(member), IRemoteStore
{
    public TimeProvider TimeProvider { get; } = member.TimeProvider;

    public ILogger Logger { get; } = member.Logger;

    public bool IsPlainEtcd => false;

    public bool IsClosed => false;

    public RestoreRecord LastKnownRestore => default;

    public ValueTask<RestoreRecord> ReadRestoreAsync(CancellationToken cancellationToken) => default;
}
