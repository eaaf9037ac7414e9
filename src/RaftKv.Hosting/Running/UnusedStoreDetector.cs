using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using RaftKv.Node.Start;

namespace RaftKv.Hosting.Running;

/// <summary>
/// Warns if a store is created in a default directory beside a store that the application does not use. A default directory is named after
/// ClusterId and NodeId, so changing either looks like a loss of all data.
/// </summary>
internal sealed class UnusedStoreDetector
{
    private readonly ConcurrentQueue<(string Directory, bool HasReplicas)> _usedStores = [];
    private readonly ConcurrentQueue<string> _newDefaultDirectories = [];

    /// <summary>Records one of the application's stores, before it opens.</summary>
    public void Add(RaftKvOptions options, string directory, bool isDefaultDirectory)
    {
        _usedStores.Enqueue(
            (Path.TrimEndingDirectorySeparator(directory), options is not { Members: null, Peers: null, PeerSource: null, JoinThrough: null }));
        if (isDefaultDirectory && !HoldsStore(directory))
            _newDefaultDirectories.Enqueue(directory);
    }

    /// <summary>Call this when the host starts, because only then are all of its stores known.</summary>
    public void Report(ILogger logger)
    {
        while (_newDefaultDirectories.TryDequeue(out string? directory))
        {
            if (FindUnusedStores(Path.GetDirectoryName(directory)!) is [_, ..] unusedStores)
                HostingLog.UnusedStore(logger, directory, string.Join(", ", unusedStores));
        }
    }

    private string[] FindUnusedStores(string parent)
    {
        try
        {
            return
            [
                .. Directory.EnumerateDirectories(parent, "*-*")
                    .Where(directory => char.IsAsciiDigit(directory[^1]) && HoldsStore(directory) && !IsUsed(directory))
                    .Order(StringComparer.Ordinal),
            ];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The parent is missing before the first start. If it is unusable, opening the store reports that.
            return [];
        }
    }

    // Replicas on one machine have directories that differ only in their number.
    private bool IsUsed(string directory) =>
        _usedStores.Any(used => used.Directory == directory || (used.HasReplicas && WithoutNumber(used.Directory) == WithoutNumber(directory)));

    private static string WithoutNumber(string directory) => directory.AsSpan().TrimEnd("0123456789").ToString();

    private static bool HoldsStore(string directory) => File.Exists(Path.Combine(directory, IdentityFile.FileName));
}
