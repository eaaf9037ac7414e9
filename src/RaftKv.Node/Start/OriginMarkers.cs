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
/// <remarks>An unknown origin matches any other. After a crash or a full disk, an origin may be unknown, but never wrong.</remarks>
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

    /// <summary>Replaces a group's origin at once. Before it replaces one known origin by another, a group with data sets it to unknown.</summary>
    /// <returns>The change of the files. Changes must run in their order, and each before the group's next write.</returns>
    public Action Set(GroupId group, GroupOrigin origin)
    {
        List<string> namesToDelete = [];
        string? nameToCreate = null;
        lock (_lock)
        {
            if (origin == GroupOrigin.Unknown && _hasDefault)
            {
                namesToDelete.Add(DefaultFileName);
                _hasDefault = false;
            }
            if (_origins.Remove(group, out GroupOrigin? previousOrigin))
                namesToDelete.Add(FileNameOf(group, previousOrigin));
            namesToDelete.ForEach(ToggleInDigest);
            if (Find(group) != origin)
                ToggleInDigest(nameToCreate = FileNameOf(group, _origins[group] = origin));
        }
        return () =>
        {
            namesToDelete.ForEach(name => MarkerFile.Delete(_root, name));
            if (nameToCreate is not null && !MarkerFile.TryCreate(_root, nameToCreate))
                MarkerFile.Delete(_root, DefaultFileName);
        };
    }

    private static string FileNameOf(GroupId group, GroupOrigin origin) => $"{Prefix}{group}-{origin.Name}";

    private void ToggleInDigest(string name) =>
        Volatile.Write(ref _digest, _digest ^ BinaryPrimitives.ReadInt64LittleEndian(SHA256.HashData(Encoding.UTF8.GetBytes(name))));
}
