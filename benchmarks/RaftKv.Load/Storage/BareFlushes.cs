using RaftKv.Storage.Disk;

namespace RaftKv.Load.Storage;

/// <summary>A thread that writes and flushes one page of a file of its own now and then: what the disk itself makes others wait for.</summary>
internal sealed class BareFlushes : IDisposable
{
    private const int Bytes = 4096;
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);

    private readonly string _path;
    private readonly Thread _thread;
    private double _longest;
    private volatile bool _ends;

    public BareFlushes(string path)
    {
        _path = path;
        _thread = new Thread(Run) { IsBackground = true, Name = "bare flushes" };
        _thread.Start();
    }

    /// <summary>The longest of all so far, in milliseconds.</summary>
    public double Longest() => Volatile.Read(ref _longest);

    private void Run()
    {
        using IStorageDirectory directory = OsDirectory.Open(_path);
        using IStorageFile file = directory.Create("bare");
        var page = new byte[Bytes];
        file.Write(0, page);
        file.Flush();
        while (!_ends)
        {
            double milliseconds = Timing.Milliseconds(() =>
            {
                file.Write(0, page);
                file.Flush();
            });
            Volatile.Write(ref _longest, Math.Max(_longest, milliseconds));
            Thread.Sleep(Pause);
        }
    }

    public void Dispose()
    {
        _ends = true;
        _thread.Join();
        Directory.Delete(_path, recursive: true);
    }
}
