using RaftKv.EtcdFiles.Log;
using RaftKv.EtcdFiles.Members;
using RaftKv.EtcdFiles.Messages;
using RaftKv.EtcdFiles.Snapshots;

namespace RaftKv.EtcdFiles;

/// <summary>Writes the data directory of a new etcd member: a database, and a log whose first entries add the members.</summary>
internal static class EtcdDirectoryWriter
{
    // etcd's ConfChange types.
    private const ulong ConfChangeAddVoter = 0;
    private const ulong ConfChangeAddLearner = 3;

    private const string StagingFolder = EtcdDirectory.MemberFolder + ".new";

    /// <summary>Writes the directory. The <c>member</c> folder is renamed into place last, so it is complete if it exists.</summary>
    /// <param name="dataDirectory">The directory; it must not exist, or be empty.</param>
    /// <param name="clusterId">The cluster ID.</param>
    /// <param name="self">The ID of the member that owns the directory.</param>
    /// <param name="members">All members, including this one.</param>
    /// <param name="content">The content of the database.</param>
    /// <param name="progress">Receives the number of bytes written and the total size. May be null.</param>
    /// <exception cref="EtcdFileException">The directory is not empty.</exception>
    public static void Write(
        string dataDirectory, ulong clusterId, ulong self, IReadOnlyList<EtcdMemberInfo> members, IEtcdContent content,
        Action<long, long>? progress = null) =>
        Write(dataDirectory, clusterId, self, members, content, term: 1, progress);

    /// <summary>Writes the directory of a member whose first election follows the given term. Its entries always have term 1.</summary>
    internal static void Write(
        string dataDirectory, ulong clusterId, ulong self, IReadOnlyList<EtcdMemberInfo> members, IEtcdContent content, ulong term,
        Action<long, long>? progress)
    {
        ArgumentNullException.ThrowIfNull(members);
        RequireEmpty(dataDirectory);
        string temporaryFolder = StagingPath(dataDirectory);
        if (PathProbe.DirectoryExists(temporaryFolder))
            Array.ForEach(Directory.GetDirectories(temporaryFolder), RetryingFileOperations.DeleteDirectory);
        string snapFolder = Path.Combine(temporaryFolder, "snap");
        string walFolder = Path.Combine(temporaryFolder, "wal");
        OwnerOnlyFiles.CreateDirectory(snapFolder);
        OwnerOnlyFiles.CreateDirectory(walFolder);
        EtcdSnapshotWriter databaseWriter = new(content, members);
        using (FileStream file = OwnerOnlyFiles.Create(Path.Combine(snapFolder, "db")))
        {
            using ProgressStream output = new(file, databaseWriter.Length, progress);
            databaseWriter.Write(output);
            OwnerOnlyFiles.Flush(file);
        }
        using (FileStream file = OwnerOnlyFiles.Create(Path.Combine(walFolder, EtcdLogWriter.FirstSegmentName)))
        {
            WriteLog(new EtcdLogWriter(file), clusterId, self, [.. members.OrderBy(member => member.Id)], term);
            OwnerOnlyFiles.Flush(file);
        }
        OwnerOnlyFiles.FlushDirectory(snapFolder);
        OwnerOnlyFiles.FlushDirectory(walFolder);
        OwnerOnlyFiles.MoveDurably(temporaryFolder, Path.Combine(dataDirectory, EtcdDirectory.MemberFolder));
    }

    /// <summary>The folder that exists while a directory is being written, and after that was interrupted.</summary>
    internal static string StagingPath(string dataDirectory) => Path.Combine(dataDirectory, StagingFolder);

    internal static void RequireEmpty(string dataDirectory)
    {
        if (UnfinishedDirectories.ListContent(dataDirectory).Any(static name => name != StagingFolder))
            throw new EtcdFileException(dataDirectory, "is not empty; specify a directory that does not exist yet.");
    }

    /// <summary>Turns a written directory back into an unfinished one, if neither etcd nor a server has run on it.</summary>
    /// <param name="dataDirectory">The directory.</param>
    /// <param name="walDirectory">The folder that its log may have been moved to, or null.</param>
    internal static void RevertIfUnused(string dataDirectory, string? walDirectory)
    {
        string memberFolder = Path.Combine(dataDirectory, EtcdDirectory.MemberFolder);
        string[] logs = [.. new[] { Path.Combine(memberFolder, "wal"), walDirectory }.OfType<string>().Where(EtcdLog.Exists)];
        if (logs.Length == 0 || UnfinishedDirectories.ListContent(memberFolder).Any(static name => name is not ("snap" or "wal"))
            || logs.Any(static log => EtcdLog.Read(log, static _ => false).HasSeenElection))
            return;
        if (PathProbe.DirectoryExists(memberFolder))
        {
            // This fails while etcd is running, because etcd locks the file.
            File.OpenRead(Path.Combine(memberFolder, "snap", "db")).Dispose();
            OwnerOnlyFiles.MoveDurably(memberFolder, StagingPath(dataDirectory));
        }
        if (PathProbe.DirectoryExists(walDirectory))
            RetryingFileOperations.Delete(Path.Combine(walDirectory, EtcdLogWriter.FirstSegmentName));
    }

    private static void WriteLog(EtcdLogWriter logWriter, ulong clusterId, ulong ownMemberId, EtcdMemberInfo[] members, ulong term)
    {
        logWriter.WriteHeader(ownMemberId, clusterId);
        for (int index = 0; index < members.Length; index++)
        {
            ulong kind = members[index].IsLearner ? ConfChangeAddLearner : ConfChangeAddVoter;
            ProtoWriter confChange = new ProtoWriter().WriteNumber(1, 0).WriteNumber(2, kind).WriteNumber(3, members[index].Id)
                .WriteBytes(4, EtcdMemberSerializer.Serialize(members[index] with { ClientUrls = [] }));
            logWriter.Write(new EtcdLogEntry(1, (ulong)index + 1, true, confChange.ToArray()));
        }
        logWriter.Write(new HardState(Math.Max(1, term), members.First(member => !member.IsLearner).Id, (ulong)members.Length));
    }
}
