using RaftKv.Commands;

namespace RaftKv.Calls;

/// <summary>Delays the writes that could observe a key which has expired during an outage.</summary>
internal interface ISweepGate
{
    /// <summary>Whether <see cref="WaitIfReadsKeysAsync"/> would wait now.</summary>
    bool Delays(StoreCommand command);

    /// <summary>Returns a token that stands for the time until the next possible outage. A check of keys is valid only that long.</summary>
    /// <remarks>The token is canceled soon after a later call has returned another one.</remarks>
    CancellationToken GetPeriodToken();

    /// <summary>Makes a command wait if its result or effect can depend on an expired key.</summary>
    ValueTask WaitIfReadsKeysAsync(StoreCommand command, CancellationToken cancellationToken);
}
