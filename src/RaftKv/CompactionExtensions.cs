using System.Runtime.CompilerServices;

namespace RaftKv;

/// <summary>The compaction that an operator requests with the tool or the console.</summary>
internal static class CompactionExtensions
{
    /// <summary>Discards the history before a revision, and also succeeds if that history is already gone.</summary>
    [AsyncMethodBuilder(typeof(ApplicationValueTaskBuilder))]
    public static async ValueTask EnsureCompactedAsync(this IKeyValueStore store, long revision, CancellationToken cancellationToken = default)
    {
        try
        {
            await store.CompactAsync(revision, cancellationToken).InPlace();
        }
        catch (CompactedException)
        {
            // A store that lacks space compacts a deletion itself, usually before the operator does.
        }
    }
}
