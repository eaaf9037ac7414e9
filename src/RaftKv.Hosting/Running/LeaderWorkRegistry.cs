using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Running;

/// <summary>The running leader services of a store, or leader jobs of a node, for the health checks. Thread-safe.</summary>
internal sealed class LeaderWorkRegistry
{
    // A leader service receives only its store.
    private static readonly ConditionalWeakTable<IKeyValueStore, LeaderWorkRegistry> RegistriesByStore = [];

    private readonly ConcurrentDictionary<SupervisedLoop, string> _namesByLoop = new();

    /// <summary>Describes one piece of work that is failing. Null if there is none.</summary>
    public string? Problem => _namesByLoop
        .Select(static work => work.Key.Failure is { } failure ? $"{work.Value} is failing, and is retried. {failure.Reason}" : null)
        .Min(StringComparer.Ordinal);

    public static LeaderWorkRegistry Of(IKeyValueStore store) => RegistriesByStore.GetOrCreateValue(StoreContext.Of(store).Origin);

    /// <summary>Runs a loop in the caller's context, and reports its failures meanwhile.</summary>
    /// <param name="workName">The subject of the report, such as "The leader service Invoices".</param>
    /// <param name="loop">The loop.</param>
    public async Task RunAsync(string workName, SupervisedLoop loop)
    {
        _namesByLoop[loop] = workName;
        try
        {
            await loop.RepeatAsync(ExecutionContext.Capture()).ConfigureAwait(false);
        }
        finally
        {
            _namesByLoop.TryRemove(loop, out _);
        }
    }
}
