using Microsoft.Win32.SafeHandles;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.Logs;

/// <summary>
/// A harness for a store in real files. After each flush, it records the pages that are on the disk. A crash copies those to a new directory.
/// </summary>
internal sealed class FileHarness : LogStoreHarness
{
    private readonly Func<string, ILogStore> _open;
    private readonly string _root;
    private Dictionary<string, byte[]> _durable = [];
    private int _boot;

    public FileHarness(Func<string, ILogStore> open, string parent)
    {
        (_open, _root) = (open, Path.Combine(Path.GetFullPath(parent), $"raftkv-log-{Path.GetRandomFileName()}"));
        using IStorageDirectory root = OsDirectory.Open(_root);
        CutsPower = TellsUnwrittenPages(root);
    }

    public override bool CutsPower { get; }

    private string Folder => Path.Combine(_root, $"{_boot}");

    public override ILogStore Open()
    {
        OsDirectory.Open(Folder).Dispose();
        Observe();
        ILogStore store = _open(Folder);
        Observe();
        return store;
    }

    public override bool Flush(ILogStore store, int? stopAt)
    {
        store.Flush();
        Observe();
        return false;
    }

    public override void Crash()
    {
        Observe();
        _boot++;
        foreach ((string name, byte[] content) in _durable)
        {
            using IStorageDirectory folder = OsDirectory.Open(Path.GetDirectoryName(Path.Combine(Folder, name))!);
            using IStorageFile file = folder.Create(Path.GetFileName(name));
            file.Write(0, content);
            file.Flush();
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (Directory.Exists(_root))
            BusyFiles.DeleteDirectory(_root);
        base.Dispose(disposing);
    }

    // Checks whether the system reports dirty pages. It tries three times, because the system may write a page back at any moment.
    private static bool TellsUnwrittenPages(IStorageDirectory directory)
    {
        using IStorageFile file = directory.Create("probe");
        using SafeFileHandle handle = PageCache.Open(Path.Combine(directory.Path, "probe"));
        for (int attempt = 0; attempt < 3; attempt++)
        {
            file.Write(0, [1]);
            bool wasUnwritten = PageCache.IsUnwritten(handle, 0, 1);
            file.Flush();
            if (wasUnwritten)
                return !PageCache.IsUnwritten(handle, 0, 1);
        }
        return false;
    }

    private void Observe() => _durable = Directory.GetFiles(Folder, "*", SearchOption.AllDirectories)
        .Select(path => Path.GetRelativePath(Folder, path))
        .ToDictionary(name => name, name => OnDisk(Path.Combine(Folder, name), _durable.GetValueOrDefault(name, [])));

    private byte[] OnDisk(string path, byte[] before)
    {
        using SafeFileHandle file = PageCache.Open(path);
        byte[] content = new byte[RandomAccess.GetLength(file)];
        for (int at = 0, read = 1; at < content.Length && read > 0; at += read)
            read = RandomAccess.Read(file, content.AsSpan(at), at);
        if (!CutsPower || !PageCache.IsUnwritten(file, 0, content.Length))
            return content;
        int length = Math.Min(before.Length, content.Length);
        for (int at = 0; at < content.Length; at += Environment.SystemPageSize)
        {
            Span<byte> page = content.AsSpan(at, Math.Min(Environment.SystemPageSize, content.Length - at));
            if (!PageCache.IsUnwritten(file, at, page.Length))
            {
                length = Math.Max(length, at + page.Length);
                continue;
            }
            page.Clear();
            if (at < before.Length)
                before.AsSpan(at, Math.Min(page.Length, before.Length - at)).CopyTo(page);
        }
        return content[..length];
    }
}
