using Microsoft.Win32.SafeHandles;
using RaftKv.Storage.Disk;
using RaftKv.Storage.Wal;

namespace RaftKv.Testing.Logs;

/// <summary>
/// A harness for a store in real files. After each flush, it records the pages that are on the disk. A crash copies those to a new directory.
/// </summary>
internal sealed class FileLogStoreHarness : LogStoreHarness
{
    private readonly Func<string, ILogStore> _openStore;
    private readonly string _rootPath;
    private Dictionary<string, byte[]> _durableFiles = [];
    private int _bootNumber;

    public FileLogStoreHarness(Func<string, ILogStore> openStore, string parentPath)
    {
        (_openStore, _rootPath) = (openStore, Path.Combine(Path.GetFullPath(parentPath), $"raftkv-log-{Path.GetRandomFileName()}"));
        using IStorageDirectory root = OsDirectory.Open(_rootPath);
        CutsPower = CanDetectDirtyPages(root);
    }

    public override bool CutsPower { get; }

    private string CurrentDataDirectory => Path.Combine(_rootPath, $"{_bootNumber}");

    public override ILogStore Open()
    {
        OsDirectory.Open(CurrentDataDirectory).Dispose();
        CaptureDurableState();
        ILogStore store = _openStore(CurrentDataDirectory);
        CaptureDurableState();
        return store;
    }

    public override bool Flush(ILogStore store, int? stopAt)
    {
        store.Flush();
        CaptureDurableState();
        return false;
    }

    public override void Crash()
    {
        CaptureDurableState();
        _bootNumber++;
        foreach ((string name, byte[] content) in _durableFiles)
        {
            using IStorageDirectory folder = OsDirectory.Open(Path.GetDirectoryName(Path.Combine(CurrentDataDirectory, name))!);
            using IStorageFile file = folder.Create(Path.GetFileName(name));
            file.Write(0, content);
            file.Flush();
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (Directory.Exists(_rootPath))
            RetryingFileOperations.DeleteDirectory(_rootPath);
        base.Dispose(disposing);
    }

    // Checks whether the system reports dirty pages. It tries three times, because the system may write a page back at any moment.
    private static bool CanDetectDirtyPages(IStorageDirectory directory)
    {
        using IStorageFile file = directory.Create("probe");
        using SafeFileHandle handle = OsPageCacheInspector.OpenIgnoringLocks(Path.Combine(directory.Path, "probe"));
        for (int attempt = 0; attempt < 3; attempt++)
        {
            file.Write(0, [1]);
            bool wasDirty = OsPageCacheInspector.HasDirtyPages(handle, 0, 1);
            file.Flush();
            if (wasDirty)
                return !OsPageCacheInspector.HasDirtyPages(handle, 0, 1);
        }
        return false;
    }

    private void CaptureDurableState() => _durableFiles = Directory.GetFiles(CurrentDataDirectory, "*", SearchOption.AllDirectories)
        .Select(path => Path.GetRelativePath(CurrentDataDirectory, path))
        .ToDictionary(name => name, name => ReadDurableContent(Path.Combine(CurrentDataDirectory, name), _durableFiles.GetValueOrDefault(name, [])));

    private byte[] ReadDurableContent(string path, byte[] previousContent)
    {
        using SafeFileHandle file = OsPageCacheInspector.OpenIgnoringLocks(path);
        byte[] content = new byte[RandomAccess.GetLength(file)];
        for (int offset = 0, bytesRead = 1; offset < content.Length && bytesRead > 0; offset += bytesRead)
            bytesRead = RandomAccess.Read(file, content.AsSpan(offset), offset);
        if (!CutsPower || !OsPageCacheInspector.HasDirtyPages(file, 0, content.Length))
            return content;
        int durableLength = Math.Min(previousContent.Length, content.Length);
        for (int offset = 0; offset < content.Length; offset += Environment.SystemPageSize)
        {
            Span<byte> page = content.AsSpan(offset, Math.Min(Environment.SystemPageSize, content.Length - offset));
            if (!OsPageCacheInspector.HasDirtyPages(file, offset, page.Length))
            {
                durableLength = Math.Max(durableLength, offset + page.Length);
                continue;
            }
            page.Clear();
            if (offset < previousContent.Length)
                previousContent.AsSpan(offset, Math.Min(page.Length, previousContent.Length - offset)).CopyTo(page);
        }
        return content[..durableLength];
    }
}
