using RaftKv.Raft;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Support;

/// <summary>A file of a data directory that was removed, emptied or replaced with an older copy.</summary>
/// <param name="Path">The file.</param>
/// <param name="Content">What it holds afterwards, or null if it was removed.</param>
internal sealed record FileLoss(string Path, byte[]? Content)
{
    public bool IsOlderCopy => Content is { Length: > 0 };

    public bool IsOfLog => Path.EndsWith(".wal", StringComparison.Ordinal);

    public static Dictionary<string, byte[]> FilesOf(SimulatedDisk disk)
    {
        SimulatedDisk copy = disk.CopyWithOnlyFlushedData();
        return copy.Files().ToDictionary(path => path, copy.ReadFile);
    }

    /// <summary>Returns every loss of one file, or of two different files.</summary>
    public static IEnumerable<FileLoss[]> All(Dictionary<string, byte[]> files, Dictionary<string, byte[]> olderFiles, bool pairs)
    {
        List<FileLoss> losses = [];
        foreach ((string path, byte[] content) in files.OrderBy(file => file.Key, StringComparer.Ordinal))
        {
            losses.Add(new FileLoss(path, null));
            if (content.Length > 0)
                losses.Add(new FileLoss(path, []));
            if (olderFiles.TryGetValue(path, out byte[]? older) && !older.SequenceEqual(content))
                losses.Add(new FileLoss(path, older));
        }
        return pairs
            ? losses.SelectMany((first, i) => losses.Skip(i).Where(second => second.Path != first.Path).Select(second => new[] { first, second }))
            : losses.Select(loss => new[] { loss });
    }

    public static Dictionary<string, byte[]> Apply(Dictionary<string, byte[]> files, params FileLoss[] losses)
    {
        Dictionary<string, byte[]> result = new(files);
        foreach (FileLoss loss in losses)
        {
            if (loss.Content is null)
                result.Remove(loss.Path);
            else
                result[loss.Path] = loss.Content;
        }
        return result;
    }

    public static SimulatedDisk DiskWith(Dictionary<string, byte[]> files)
    {
        SimulatedDisk disk = new(new SplittableRandom(1));
        foreach ((string path, byte[] content) in files)
            disk.WriteFile(path, content);
        return disk;
    }

    public override string ToString() => $"{Path} {(Content is null ? "removed" : IsOlderCopy ? "older" : "emptied")}";
}
