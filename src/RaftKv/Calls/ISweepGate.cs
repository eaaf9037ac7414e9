using RaftKv.Commands;

namespace RaftKv.Calls;

/// <summary>Delays the writes that could observe a key which has expired during an outage.</summary>
internal interface ISweepGate
{
    /// <summary>Whether <see cref="WaitIfReadsKeysAsync"/> would wait now.</summary>
    bool Delays(StoreCommand command);

    /// <summary>Makes a command wait if its result or effect can depend on an expired key.</summary>
    ValueTask WaitIfReadsKeysAsync(StoreCommand command, CancellationToken cancellationToken);
}
