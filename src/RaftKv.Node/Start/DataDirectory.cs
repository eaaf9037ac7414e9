using System.Buffers.Binary;
using System.Security.Cryptography;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Start;

/// <summary>A node's directory: taken for this process, and known to be this node's.</summary>
/// <remarks>
/// <c>identity</c> and <c>LOCK</c> lie in it, the log in <c>wal</c> unless it has a place of its own, the files of group 0's machine in
/// <c>store</c>, those of group N in <c>groups/N</c>.
/// </remarks>
internal sealed class DataDirectory : IDisposable
{
    private readonly IStorageDirectory _root;
    private readonly bool _ownsRoot;
    private readonly IDisposable _lock;
    private LogDirectory? _log;
    private OwnLog? _ownLog;
    private IStorageDirectory? _inner;

    private DataDirectory(IStorageDirectory root, bool ownsRoot, IDisposable lockHeld)
    {
        _root = root;
        _ownsRoot = ownsRoot;
        _lock = lockHeld;
    }

    /// <summary>Opens, locks and checks a directory. One without an identity becomes this node's with <see cref="Claim"/>.</summary>
    /// <exception cref="RaftKvException">Another process holds it, or it is another node's; nothing in it was touched.</exception>
    public static DataDirectory Open(RaftNodeOptions options)
    {
        if (options.Storage is null)
            ServerDirectory.Refuse(options.DataDirectory!);
        DataDirectory directory = Take(options.Storage ?? OsDirectory.Open(options.DataDirectory!), owns: options.Storage is null);
        try
        {
            FoundedDirectory.RequireFinished(directory.Root);
            bool wasForced = IdentityFile.ReadNext(directory.Root) is not null;
            if (!wasForced)
                directory.RequireOwn(options);
            directory.FindLog(options);
            ForcedStart.Finish(directory);
            if (wasForced)
                directory.RequireOwn(options);
            return directory;
        }
        catch
        {
            directory.Dispose();
            throw;
        }
    }

    /// <summary>Locks a directory, whatever it holds.</summary>
    /// <param name="root">The directory.</param>
    /// <param name="owns">Whether it is closed with the result, or when it cannot be locked.</param>
    /// <exception cref="RaftKvException">Another process holds it.</exception>
    public static DataDirectory Take(IStorageDirectory root, bool owns)
    {
        try
        {
            return new DataDirectory(root, owns, DirectoryErrors.Lock(root));
        }
        catch
        {
            if (owns)
                root.Dispose();
            throw;
        }
    }

    /// <summary>The directory itself.</summary>
    public IStorageDirectory Root => _root;

    /// <summary>Reads the node's identity; writes one into a directory that has none.</summary>
    public NodeIdentity Claim(RaftNodeOptions options)
    {
        if (IdentityFile.Read(_root) is { } found)
            return found;
        ulong incarnation = BinaryPrimitives.ReadUInt64LittleEndian(RandomNumberGenerator.GetBytes(sizeof(ulong)));
        NodeIdentity drawn = new(options.ClusterId, options.FindsPeers ? DrawNodeId() : options.NodeId, incarnation);
        IdentityFile.Create(_root, drawn);
        return drawn;
    }

    /// <summary>Looks whether this member's log is at a place, or may be put there. No log is changed.</summary>
    /// <param name="options">They name the place.</param>
    /// <exception cref="RaftKvException">It is missing, or another's is there.</exception>
    public void FindLog(RaftNodeOptions options)
    {
        NodeIdentity? identity = IdentityFile.Read(_root);
        if (options.OpenLog is null)
            _log = LogDirectory.Open(_root, identity, options.LogDirectory);
        else
            _ownLog = OwnLog.Open(_root, identity, options);
    }

    /// <summary>Brings the log to the place that <see cref="FindLog"/> looked at, and puts that on record.</summary>
    public void PlaceLog(NodeIdentity identity, WalOptions options)
    {
        _log?.Claim(identity, options);
        _ownLog?.Claim(identity);
    }

    /// <summary>Opens the log for a member that is to run, after <see cref="PlaceLog"/>. The caller closes it before this.</summary>
    public OpenedLog OpenLog(WalOptions options, int others, long number) =>
        _ownLog is null ? OpenedLog.Open(_log!.Files, options, others, number) : OpenedLog.Of(_ownLog.OpenLog(), others, number);

    /// <summary>Opens the log where it is now, with whatever is sound in it: what was damaged and repaired since is no obstacle.</summary>
    public WriteAheadLog OpenPresentLog()
    {
        WalOptions options = new() { KeepWhatFollowsDamage = true };
        if (IdentityFile.Read(_root)?.Log is null)
            return WriteAheadLog.Open(_inner ??= _root.OpenDirectory(LogDirectory.InnerName), options);
        return _ownLog?.OpenLog() ?? WriteAheadLog.Open(_log!.Files, options);
    }

    /// <summary>The directory of a group's machine; it belongs to the machine, which outlives the node.</summary>
    public IStorageDirectory OpenStore(GroupId group)
    {
        if (group == default)
            return _root.OpenDirectory(DirectoryEntries.Store);
        using IStorageDirectory groups = _root.OpenDirectory("groups");
        return groups.OpenDirectory(group.ToString());
    }

    /// <summary>Whether there are files of a group's machine.</summary>
    public bool HoldsStore(GroupId group)
    {
        using IStorageDirectory store = OpenStore(group);
        return store.List().Count > 0;
    }

    /// <summary>Deletes the files of a group's machine, which is not open.</summary>
    public void DeleteStore(GroupId group)
    {
        using IStorageDirectory store = OpenStore(group);
        Empty(store);
    }

    /// <summary>Deletes every file of a directory, durably.</summary>
    public static void Empty(IStorageDirectory directory)
    {
        foreach (string name in directory.List())
            directory.Delete(name);
        directory.Flush();
    }

    public void Dispose()
    {
        _log?.Dispose();
        _ownLog?.Dispose();
        _inner?.Dispose();
        _lock.Dispose();
        if (_ownsRoot)
            _root.Dispose();
    }

    private void RequireOwn(RaftNodeOptions options)
    {
        if (IdentityFile.Read(_root) is not { } found)
            return;
        if (found.ClusterId != options.ClusterId)
            throw Wrong($"The directory {_root.Path} belongs to cluster {found.ClusterId}, not to {options.ClusterId}.");
        if (found.NodeId != options.NodeId && !options.FindsPeers)
        {
            // Nobody types such a number.
            string advice = found.NodeId.Value > int.MaxValue ? " If it was used with Peers, set that again." : "";
            throw Wrong($"The directory {_root.Path} belongs to node {found.NodeId}, not to node {options.NodeId}.{advice}");
        }
    }

    // Twelve digits: people can read them, JavaScript can hold them, and two of a hundred members share them once in 10^8 clusters.
    private static NodeId DrawNodeId() =>
        new((RandomNumberGenerator.GetInt32(100_000, 1_000_000) * 1_000_000L) + RandomNumberGenerator.GetInt32(1_000_000));

    private static RaftKvException Wrong(string message) =>
        new(message, WriteOutcome.NotApplied) { Error = RaftKvError.WrongDirectory };
}
