using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Running;

/// <summary>Maps a store to its application's logger, for services that receive only the store.</summary>
internal static class StoreLoggers
{
    private static readonly ConditionalWeakTable<IKeyValueStore, ILogger> All = [];

    public static void Add(IKeyValueStore store, ILogger logger) => All.AddOrUpdate(store, logger);

    /// <summary>Returns the store's logger. A client gets a null logger, because it logs unreachable servers itself.</summary>
    public static ILogger Of(IKeyValueStore store) =>
        All.TryGetValue(StoreEnvironment.Innermost(store), out ILogger? logger) ? logger : NullLogger.Instance;
}
