using System.Globalization;
using System.IO.Compression;
using System.Text;

namespace RaftKv.Cli.Logs;

/// <summary>
/// A log file. As in etcd, rotation renames <c>etcd.log</c> to a name such as <c>etcd-2026-01-31T12-00-00.000.log</c>. Not thread-safe.
/// </summary>
internal sealed class RotatingLogFile : TextWriter
{
    private const string TimestampFormat = "yyyy-MM-dd'T'HH-mm-ss.fff";
    private const string GzipExtension = ".gz";

    private readonly string _path;
    private readonly LogRotationSettings? _rotation;
    private readonly TimeProvider _time;
    private FileStream? _file;
    private Task _cleanupTask = Task.CompletedTask;

    /// <exception cref="IOException">The file cannot be opened.</exception>
    public RotatingLogFile(string path, LogRotationSettings? rotation, TimeProvider time)
    {
        (_path, _rotation, _time) = (Path.GetFullPath(path), rotation, time);
        if (rotation is not null)
            OwnerOnlyFiles.CreateDirectory(Path.GetDirectoryName(_path)!);
        _file = Open();
    }

    public override Encoding Encoding => Encoding.UTF8;

    private string RotatedFilePrefix => Path.ChangeExtension(_path, null) + "-";

    private DateTime Now => (_rotation!.UsesLocalTime ? _time.GetLocalNow() : _time.GetUtcNow()).DateTime;

    public override void Write(char value) => Write(value.ToString());

    public override void WriteLine(string? value) => Write(value + "\n");

    public override void Write(string? value)
    {
        byte[] bytes = Encoding.GetBytes(value ?? "");
        if (_rotation is not null && _file is { CanSeek: true, Length: > 0 and var length } && length + bytes.Length > _rotation.FileBytesMax)
            Rotate();
        _file ??= Open();
        // Another program, such as logrotate, may have truncated the file.
        if (_file.CanSeek)
            _file.Seek(0, SeekOrigin.End);
        _file.Write(bytes);
        // Report a failed cleanup once, as a write error.
        if (_cleanupTask.Exception?.InnerException is { } failure)
        {
            _cleanupTask = Task.CompletedTask;
            throw new IOException($"rotated files of {_path} could not be compressed or removed: {failure.Message}", failure);
        }
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing)
        {
            _file?.Dispose();
            _cleanupTask.GetAwaiter().GetResult();
        }
        base.Dispose(disposing);
    }

    private FileStream Open() => OwnerOnlyFiles.Open(
        _path,
        new() { Mode = FileMode.OpenOrCreate, Access = FileAccess.Write, Share = FileShare.ReadWrite | FileShare.Delete, BufferSize = 0 });

    private void Rotate()
    {
        _file!.Dispose();
        _file = null;
        RetryingFileOperations.Move(
            _path, RotatedFilePrefix + Now.ToString(TimestampFormat, CultureInfo.InvariantCulture) + Path.GetExtension(_path));
        // Compression takes seconds, so it runs in the background. The caller may be the thread that sends heartbeats.
        _cleanupTask = _cleanupTask.ContinueWith(_ => CleanUpRotatedFiles(), default, TaskContinuationOptions.LongRunning, TaskScheduler.Default);
    }

    private void CleanUpRotatedFiles()
    {
        int keptCount = 0;
        foreach ((string path, DateTime? rotatedAt) in Directory.GetFiles(Path.GetDirectoryName(_path)!).Select(
            path => (path, At: ParseRotationTime(path)))
            .Where(file => file.At is not null).OrderByDescending(file => file.At).ThenBy(file => file.path.Length))
        {
            bool isCompressed = path.EndsWith(GzipExtension, StringComparison.Ordinal);
            bool isExpired = _rotation!.AgeDaysMax > 0 && (Now - rotatedAt!.Value).TotalDays > _rotation.AgeDaysMax;
            if (isExpired || (_rotation.RotatedFilesMax > 0 && ++keptCount > _rotation.RotatedFilesMax))
                RetryingFileOperations.Delete(path);
            else if (_rotation.CompressesRotatedFiles && !isCompressed)
                Compress(path);
        }
    }

    // Returns the rotation time from a file's name, or null if the file is not one of this log's rotated files.
    private DateTime? ParseRotationTime(string path)
    {
        string name = path.EndsWith(GzipExtension, StringComparison.Ordinal) ? path[..^GzipExtension.Length] : path;
        string extension = Path.GetExtension(_path);
        return name.StartsWith(RotatedFilePrefix, StringComparison.Ordinal)
            && name[RotatedFilePrefix.Length..].EndsWith(extension, StringComparison.Ordinal)
            && DateTime.TryParseExact(
                name[RotatedFilePrefix.Length..^extension.Length], TimestampFormat, CultureInfo.InvariantCulture, default, out DateTime rotatedAt)
            ? rotatedAt
            : null;
    }

    private static void Compress(string path)
    {
        using (FileStream sourceFile = File.OpenRead(path))
        using (GZipStream gzipStream = new(OwnerOnlyFiles.Create(path + GzipExtension), CompressionLevel.Fastest))
            sourceFile.CopyTo(gzipStream);
        RetryingFileOperations.Delete(path);
    }
}
