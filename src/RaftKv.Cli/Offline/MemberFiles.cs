using System.CommandLine;
using RaftKv.Cli.Directories;
using RaftKv.EtcdFiles;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Cli.Offline;

/// <summary>
/// The files of a server's or an application's member that does not run, held so that it cannot be started meanwhile; or a store's backup.
/// </summary>
internal sealed class MemberFiles : IDisposable
{
    private readonly List<IDisposable> _opened = [];
    private readonly List<(string Name, IStorageDirectory Files)> _stores = [];
    private string? _root;

    private MemberFiles(string path) => Path = path;

    /// <summary>What was named.</summary>
    public string Path { get; }

    /// <summary>Whether it is a backup, and no member.</summary>
    public bool IsBackup => _root is null;

    /// <summary>The key-value stores, by their folders: one, one for each group of a host, or none beside a state machine of another kind.</summary>
    public IReadOnlyList<(string Name, IStorageDirectory Files)> Stores => _stores;

    /// <summary>The option that names the data directory.</summary>
    public static Option<string> Option() => new("--data-dir")
    {
        Description = "the data directory of a stopped server or application, or a store's backup file",
        Required = true,
    };

    /// <summary>The member's own directory within what a server or an application is given as its data directory.</summary>
    /// <exception cref="IOException">There is none; the message says what is there.</exception>
    public static string Find(string dataDirectory)
    {
        if (DataLayout.IsStore(dataDirectory))
            return dataDirectory;
        if (DataLayout.Store(dataDirectory) is var store && DataLayout.IsStore(store))
            return store;
        if (File.Exists(dataDirectory))
            throw new IOException($"{dataDirectory} is a file. If it is a snapshot, use raftkv snapshot status or raftkv snapshot restore.");
        if (EtcdDirectory.Exists(dataDirectory))
            throw new IOException($"{dataDirectory} holds files of etcd that were not taken over yet; use raftkv check-etcd for those.");
        string[] below = Directory.Exists(dataDirectory) ? Directory.GetDirectories(dataDirectory) : [];
        string? meant = below.Order(StringComparer.Ordinal).FirstOrDefault(one => DataLayout.IsStore(one) || DataLayout.HoldsMember(one));
        throw new IOException($"{dataDirectory} holds no member{(meant is null ? "" : $", but {meant} does; specify that directory")}.");
    }

    /// <summary>Opens the files below a data directory, or a backup.</summary>
    /// <exception cref="IOException">A member runs there, or there is none.</exception>
    public static MemberFiles Open(string path)
    {
        MemberFiles files = new(path);
        try
        {
            if (StoreBackupFile.IsOne(path))
                files._stores.Add(("store", new StoreBackupFile(path)));
            else
                files.OpenMember(Find(path));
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

    /// <summary>Opens the log; null for a backup, and where an application keeps it in a store of its own.</summary>
    /// <param name="named">What <c>--wal-dir</c> says.</param>
    /// <exception cref="RaftKvException">It is missing, or another's.</exception>
    public IStorageDirectory? OpenLog(string? named) =>
        _root is not null && LogFolder.Find(_root, named) is { } log ? Hold(OsDirectory.Open(log)) : null;

    /// <summary>The one key-value store.</summary>
    /// <exception cref="IOException">There is none, or there are several.</exception>
    public IStorageDirectory RequireStore() => _stores is [var only] ? only.Files : throw new IOException(_stores.Count == 0
        ? $"{Path} holds no {MvccStore.FileName}: either its state machine is not a key-value store, or the file is lost."
        : $"{Path} holds the stores of several groups; specify the {MvccStore.FileName} of one, such as the one in {_stores[^1].Files.Path}.");

    public void Dispose()
    {
        foreach (IDisposable opened in Enumerable.Reverse(_opened))
            opened.Dispose();
    }

    private void OpenMember(string root)
    {
        _opened.Add(Hold(OsDirectory.Open(root)).Lock());
        _root = root;
        string groups = System.IO.Path.Combine(root, "groups");
        string[] folders = [System.IO.Path.Combine(root, "store"), .. Directory.Exists(groups) ? Directory.GetDirectories(groups) : []];
        foreach (string folder in folders.Where(folder => File.Exists(System.IO.Path.Combine(folder, MvccStore.FileName))))
            _stores.Add((System.IO.Path.GetRelativePath(root, folder), Hold(OsDirectory.Open(folder))));
        // An application may have a state machine of another kind; a server may not.
        if (root != Path)
            RequireStore();
    }

    private IStorageDirectory Hold(IStorageDirectory directory)
    {
        _opened.Add(directory);
        return directory;
    }
}
