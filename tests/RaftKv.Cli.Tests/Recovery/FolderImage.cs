using System.Buffers;

namespace RaftKv.Cli.Tests.Recovery;

/// <summary>A copy of a folder in memory. It omits the preallocated zeros at the end of each file.</summary>
internal sealed class FolderImage
{
    private const int ChunkBytes = 64 * 1024;

    // Tests take thousands of images, and a new large buffer for each file would cause frequent full collections.
    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _buffer;

    private readonly string _root;
    private readonly List<string> _folders = [];
    private readonly Dictionary<string, string> _links = [];
    private readonly SortedDictionary<string, (long Length, byte[] Content)> _files = new(StringComparer.Ordinal);

    public FolderImage(string root) => Add(new DirectoryInfo(_root = root));

    /// <summary>The full paths of the files and folders below the root, without lock files.</summary>
    public IEnumerable<string> Parts => _folders.Skip(1).Order(StringComparer.Ordinal).Concat(_files.Keys);

    public int ContentBytes(string path) => _files.TryGetValue(path, out var file) ? file.Content.Length : 0;

    /// <summary>The files that only one image has, or whose content differs.</summary>
    public string[] Differences(FolderImage other) =>
    [
        .. _files.Keys.Union(other._files.Keys).Where(path => !_files.TryGetValue(path, out var own)
            || !other._files.TryGetValue(path, out var theirs) || !own.Content.AsSpan().SequenceEqual(theirs.Content)),
    ];

    public bool IsSameAs(FolderImage other) => Parts.SequenceEqual(other.Parts) && Differences(other).Length == 0;

    /// <summary>Replaces the folder with this image.</summary>
    public void PutBack()
    {
        Directory.Delete(_root, recursive: true);
        _folders.ForEach(static folder => Directory.CreateDirectory(folder));
        foreach ((string path, string target) in _links)
            File.CreateSymbolicLink(path, target);
        foreach ((string path, (long length, byte[] content)) in _files)
        {
            using FileStream file = File.Create(path);
            file.Write(content);
            file.SetLength(length);
        }
    }

    private void Add(DirectoryInfo folder)
    {
        _folders.Add(folder.FullName);
        foreach (FileSystemInfo entry in folder.GetFileSystemInfos().Where(static entry => entry.Name != "LOCK"))
        {
            if (entry.LinkTarget is { } target)
                _links[entry.FullName] = target;
            else if (entry is FileInfo file)
                _files[file.FullName] = (file.Length, ReadContent(file));
            else
                Add((DirectoryInfo)entry);
        }
    }

    private static byte[] ReadContent(FileInfo info)
    {
        using FileStream file = info.Open(FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
        long length = file.Length;
        ArrayBufferWriter<byte> content = _buffer ??= new();
        content.ResetWrittenCount();
        while (true)
        {
            Span<byte> chunk = content.GetSpan(ChunkBytes)[..ChunkBytes];
            int count = file.ReadAtLeast(chunk, chunk.Length, throwOnEndOfStream: false);
            // Only a log is too long to read, and it has no gaps.
            if (count == 0 || (length >= 16 * ChunkBytes && !chunk[..count].ContainsAnyExcept((byte)0)))
                return content.WrittenSpan[..(content.WrittenSpan.LastIndexOfAnyExcept((byte)0) + 1)].ToArray();
            content.Advance(count);
        }
    }
}
