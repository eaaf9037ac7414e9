using System.CommandLine;
using RaftKv.Encryption;
using RaftKv.EtcdFiles;
using RaftKv.Node.Start;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Directories;

/// <summary>
/// The files of a stopped member, or a store's backup. A member's directory is only read. It is locked, so that the member cannot
/// start in the meantime.
/// </summary>
internal sealed class OfflineMemberFiles : IDisposable
{
    private readonly List<IDisposable> _openResources = [];
    private readonly List<(string Name, IStorageDirectory Files)> _stores = [];
    private IStorageDirectory? _root;

    private OfflineMemberFiles(string path) => Path = path;

    /// <summary>The path that the user gave.</summary>
    public string Path { get; }

    /// <summary>Whether the path is a backup instead of a member's directory.</summary>
    public bool IsBackup => _root is null;

    /// <summary>The member's directory. A backup has none.</summary>
    public IStorageDirectory Root => _root!;

    /// <summary>Whether the member is a server, which always has a key-value store. An application may use a custom state machine.</summary>
    public bool IsServer { get; private set; }

    /// <summary>Why only the first part of the backup could be read, or null.</summary>
    public string? DamageReason { get; private set; }

    /// <summary>The key-value stores, by folder. A member has one, a host has one per group, and a custom state machine has none.</summary>
    public IReadOnlyList<(string Name, IStorageDirectory Files)> Stores => _stores;

    /// <summary>The option that names the data directory.</summary>
    public static Option<string> DataDirOption() => new("--data-dir")
    {
        Description = "the data directory of a stopped server, application or LocalStore, a store's backup file, or a .full file of a backup folder",
        Required = true,
    };

    /// <summary>Finds the store's directory in the data directory of a server or an application.</summary>
    /// <exception cref="IOException">There is no store. The message describes what was found instead.</exception>
    public static string FindStoreDirectory(string dataDirectory)
    {
        if (HasMemberFiles(dataDirectory))
            return dataDirectory;
        if (DataDirectoryLayout.StorePath(dataDirectory) is var storePath && HasMemberFiles(storePath))
            return storePath;
        if (PathProbe.FileExists(dataDirectory))
            throw new IOException($"{dataDirectory} is a file. If it is a snapshot, use raftkv snapshot status or raftkv snapshot restore.");
        if (EtcdDirectory.Exists(dataDirectory))
            throw new IOException($"{dataDirectory} holds etcd data that RaftKv has not imported yet; use raftkv check-etcd to check that data.");
        string[] subdirectories = PathProbe.DirectoryExists(dataDirectory) ? Directory.GetDirectories(dataDirectory) : [];
        string? suggestedDirectory = subdirectories.Order(StringComparer.Ordinal).FirstOrDefault(
            // This is only a hint, so a folder that cannot be read is skipped.
            child => File.Exists(System.IO.Path.Combine(child, IdentityFile.FileName)) || File.Exists(DataDirectoryLayout.IdentityPath(child))
                || Directory.Exists(DataDirectoryLayout.MemberFolderPath(child)));
        throw new IOException(
            $"{dataDirectory} holds no member{(suggestedDirectory is null ? "" : $", but {suggestedDirectory} does; specify that directory")}.");
    }

    /// <summary>Opens the files below a data directory, or a backup.</summary>
    /// <param name="path">The directory or the file.</param>
    /// <param name="readEncryptionKeys">Returns the keys for an encrypted backup.</param>
    /// <param name="allowPartial">Whether to open a server without its store, or a part of a backup (<see cref="DamageReason"/>).</param>
    /// <exception cref="IOException">A member is running in the directory, or the directory holds no member.</exception>
    public static OfflineMemberFiles Open(string path, Func<BackupKeyRing> readEncryptionKeys, bool allowPartial = false)
    {
        OfflineMemberFiles files = new(path);
        try
        {
            ExtractedBackupFile? extractedBackup = PathProbe.FileExists(path)
                ? ExtractedBackupFile.ExtractIfNeeded(path, path, readEncryptionKeys(), allowPartial)
                : null;
            if (extractedBackup is not null)
                files._openResources.Add(extractedBackup);
            files.DamageReason = extractedBackup?.DamageReason;
            if (BackupFileDirectoryAdapter.IsStoreBackup(extractedBackup?.Path ?? path))
                files._stores.Add(("store", new BackupFileDirectoryAdapter(path, extractedBackup?.Path)));
            else
                files.OpenMemberDirectory(FindStoreDirectory(path));
            if (files.IsServer && !allowPartial)
                files.RequireSingleStore();
            return files;
        }
        catch (Exception e)
        {
            files.Dispose();
            if (e is Storage.StorageLockedException)
                throw new IOException($"{path} is in use by a running member; stop it first.", e);
            throw;
        }
    }

    /// <summary>Opens the log. Returns null for a backup, or if an application uses a custom log store.</summary>
    /// <param name="walDirectory">The value of <c>--wal-dir</c>.</param>
    /// <exception cref="RaftKvException">The log is missing, or belongs to another member.</exception>
    public IStorageDirectory? OpenLog(string? walDirectory) =>
        _root is not null && WalDirectoryLocator.FindForStoppedMember(_root.Path, walDirectory) is { } logPath
            ? TrackForDisposal(OsDirectory.OpenReadOnly(logPath))
            : null;

    /// <summary>Describes a lost log or identity, an unfinished repair, or a state that does not fit the log. Null if there is none.</summary>
    public string? DescribeLostFiles(string? walDirectory)
    {
        if (OpenLog(walDirectory) is not { } logFolder)
            return null;
        using ScratchLog log = new(Root, logFolder);
        StoppedMemberChecker member = new(Root, log);
        return member.LogDefects.Concat(member.StateDefects).FirstOrDefault();
    }

    /// <summary>Returns the only key-value store.</summary>
    /// <exception cref="IOException">There is none, or there are several.</exception>
    public IStorageDirectory RequireSingleStore() => _stores is [var onlyStore] ? onlyStore.Files : throw new IOException(_stores.Count == 0
        ? $"{Path} holds no {MvccStore.FileName}: either its state machine is not a key-value store, or the file is lost."
        : $"{Path} holds the stores of several groups; specify the {MvccStore.FileName} of one, such as the one in {_stores[^1].Files.Path}.");

    public void Dispose()
    {
        foreach (IDisposable resource in Enumerable.Reverse(_openResources))
            resource.Dispose();
    }

    // A member that has lost its identity may have its stores in other groups, or only a log.
    private static bool HasMemberFiles(string directory) =>
        DataDirectoryLayout.HasStoreFiles(directory) || PathProbe.FileExists(System.IO.Path.Combine(directory, LostLogGuard.MarkerFileName));

    private void OpenMemberDirectory(string root)
    {
        _root = TrackForDisposal(OsDirectory.OpenReadOnly(root));
        _openResources.Add(_root.Lock());
        string groupsPath = System.IO.Path.Combine(root, "groups");
        string[] folders = [System.IO.Path.Combine(root, "store"),
            .. PathProbe.DirectoryExists(groupsPath) ? Directory.GetDirectories(groupsPath) : []];
        foreach (string folder in folders.Where(folder => PathProbe.FileExists(System.IO.Path.Combine(folder, MvccStore.FileName))))
            _stores.Add((System.IO.Path.GetRelativePath(root, folder), TrackForDisposal(OsDirectory.OpenReadOnly(folder))));
        IsServer = root != Path;
    }

    private IStorageDirectory TrackForDisposal(IStorageDirectory directory)
    {
        _openResources.Add(directory);
        return directory;
    }
}
