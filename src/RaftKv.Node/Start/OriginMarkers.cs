using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Start;

/// <summary>Records each group's <see cref="GroupOrigin"/> in the name of an empty file. Thread-safe.</summary>
/// <remarks>An unknown origin matches any other. A crash or a full disk may therefore leave an origin unknown, but never wrong.</remarks>
internal sealed class OriginMarkers
{
    public const string Prefix = "origin-";

    // Covers all groups without a file of their own, so that bootstrapping a thousand groups does not take a thousand flushes.
    private const string DefaultFileName = Prefix + "empty";

    private readonly Lock _lock = new();
    private readonly IStorageDirectory _root;
    private readonly Dictionary<GroupId, GroupOrigin> _origins = [];
    private bool _hasDefault;
    private long _digest;

    public OriginMarkers(IStorageDirectory root)
    {
        _root = root;
        foreach (string name in root.List().Where(static name => name.StartsWith(Prefix, StringComparison.Ordinal)))
        {
            _hasDefault |= name == DefaultFileName;
            ToggleInDigest(name);
            if (name.Split('-') is [_, var groupText, var originName] && long.TryParse(groupText, CultureInfo.InvariantCulture, out long group)
                && new GroupOrigin(originName) is { IsValid: true } origin)
                _origins[new GroupId(group)] = origin;
        }
    }

    /// <summary>Equal on two hosts that have the same records. Their groups then need not compare origins.</summary>
    public long Digest => Volatile.Read(ref _digest);

    /// <summary>Records that a new directory's groups begin from nothing.</summary>
    public static void CreateDefault(IStorageDirectory root) => _ = MarkerFile.TryCreate(root, DefaultFileName);

    /// <summary>Records the origin of a group in a directory that is being seeded.</summary>
    /// <exception cref="StorageException">The file cannot be created.</exception>
    public static void Create(IStorageDirectory root, GroupId group, GroupOrigin origin)
    {
        if (origin != GroupOrigin.Empty)
            MarkerFile.Create(root, FileNameOf(group, origin));
    }

    public GroupOrigin Find(GroupId group)
    {
        lock (_lock)
            return _origins.GetValueOrDefault(group, _hasDefault ? GroupOrigin.Empty : GroupOrigin.Unknown);
    }

    /// <summary>Durably replaces a group's origin. Before it replaces one known origin by another, a group with data sets it to unknown.</summary>
    public void Set(GroupId group, GroupOrigin origin)
    {
        lock (_lock)
        {
            if (origin == GroupOrigin.Unknown)
                DeleteDefault();
            if (_origins.Remove(group, out GroupOrigin? previousOrigin))
                Delete(FileNameOf(group, previousOrigin));
            if (Find(group) == origin)
                return;
            if (MarkerFile.TryCreate(_root, FileNameOf(group, origin)))
                ToggleInDigest(FileNameOf(group, _origins[group] = origin));
            else
                DeleteDefault();
        }
    }

    private static string FileNameOf(GroupId group, GroupOrigin origin) => $"{Prefix}{group}-{origin.Name}";

    private void DeleteDefault()
    {
        if (_hasDefault)
            Delete(DefaultFileName);
        _hasDefault = false;
    }

    private void Delete(string name)
    {
        MarkerFile.Delete(_root, name);
        ToggleInDigest(name);
    }

    private void ToggleInDigest(string name) =>
        Volatile.Write(ref _digest, _digest ^ BinaryPrimitives.ReadInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name))));
}
