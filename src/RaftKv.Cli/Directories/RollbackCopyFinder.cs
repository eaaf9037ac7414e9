using RaftKv.EtcdFiles;

namespace RaftKv.Cli.Directories;

/// <summary>Finds the old data that a server keeps so that an operator can go back to it.</summary>
internal static class RollbackCopyFinder
{
    /// <summary>The folder of the stores that newer files of etcd have replaced, in the data directory and in <c>--wal-dir</c>.</summary>
    public const string SupersededFolderName = "superseded";

    /// <summary>The pattern of the files of etcd's log.</summary>
    public const string EtcdSegmentPattern = "????????????????-????????????????.wal";

    /// <summary>Describes each copy, and how to delete it.</summary>
    public static IEnumerable<string> DescribeCopies(string dataDirectory, string? walDirectory)
    {
        if (EtcdDirectory.Exists(dataDirectory))
            yield return $"the files of etcd in {DataDirectoryLayout.MemberFolderPath(dataDirectory)} (remove them with raftkv discard-etcd)";
        if (Directory.Exists(walDirectory) && Directory.EnumerateFiles(walDirectory, EtcdSegmentPattern).Any())
            yield return $"the log of etcd in {walDirectory} (remove it with raftkv discard-etcd --wal-dir, or delete the files *.wal)";
        foreach (string folder in new[]
        {
            dataDirectory,
            walDirectory,
        }.OfType<string>().Distinct().Select(static root => Path.Combine(root, SupersededFolderName)))
        {
            if (Directory.Exists(folder) && Directory.EnumerateFiles(folder, "*", SearchOption.AllDirectories).Any())
                yield return $"the superseded stores in {folder} (delete the folder)";
        }
    }
}
