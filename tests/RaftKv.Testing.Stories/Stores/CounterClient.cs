using System.Globalization;
using RaftKv.Testing.Checkers;
using RaftKv.Testing.Histories;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Stores;

/// <summary>A client that increments counters with compare-and-swap. <see cref="CounterTotal"/> checks their values.</summary>
internal sealed class CounterClient(StoreCallRecorder calls, string client)
{
    public const string KeyPrefix = "count/";

    public async Task IncrementAsync(SimulatedNode node, string counterKey)
    {
        StoreAnswer? readResponse = await calls.CallAndRecordAsync(client, node, $"get {counterKey}").ConfigureAwait(false);
        if (readResponse is null)
            return;
        string oldValue = readResponse.Results[0];
        long newValue = 1 + (oldValue == StoreAnswer.Value(null) ? 0 : long.Parse(oldValue, CultureInfo.InvariantCulture));
        string incrementCallText = FormattableString.Invariant($"txn {counterKey}={oldValue} ? put {counterKey} {newValue} :");
        await calls.CallAndRecordAsync(client, node, incrementCallText).ConfigureAwait(false);
    }
}
