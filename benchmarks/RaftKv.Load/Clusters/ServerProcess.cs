using System.Diagnostics;

namespace RaftKv.Load.Clusters;

/// <summary>A program that serves at an address, in a process of its own. It can be killed and started again.</summary>
internal sealed class ServerProcess(string[] command, string address, IReadOnlyDictionary<string, string>? environment = null) : IDisposable
{
    private const int LinesKept = 5;

    private readonly Queue<string> _lastLines = new();
    private Process? _process;

    /// <summary>Where clients reach it.</summary>
    public string Address => address;

    public int Id => Running.Id;

    public bool HasEnded => _process is not { HasExited: false };

    public long ResidentBytes => HasEnded ? 0 : Running.WorkingSet64;

    /// <summary>The most memory that it has had, with the program's own files; 0 once it has ended.</summary>
    public long ResidentBytesMost => HasEnded ? 0 : Running.PeakWorkingSet64;

    public TimeSpan ProcessorTime => Running.TotalProcessorTime;

    /// <summary>What it wrote last.</summary>
    public string LastLines
    {
        get
        {
            lock (_lastLines)
                return string.Join('\n', _lastLines);
        }
    }

    private Process Running
    {
        get
        {
            ThrowIfEnded();
            _process!.Refresh();
            return _process;
        }
    }

    public void Start()
    {
        ProcessStartInfo start = new(command[0], command[1..]) { RedirectStandardError = true, RedirectStandardOutput = true };
        foreach (string name in ClientRuntime.Variables.Keys)
            start.Environment.Remove(name);
        foreach ((string name, string value) in environment?.AsEnumerable() ?? [])
            start.Environment[name] = value;
        _process = Process.Start(start)!;
        _process.ErrorDataReceived += Keep;
        _process.OutputDataReceived += Keep;
        _process.BeginErrorReadLine();
        _process.BeginOutputReadLine();
    }

    /// <summary>Fails with what it wrote last, if it does not run.</summary>
    public void ThrowIfEnded()
    {
        if (!HasEnded)
            return;
        _process?.WaitForExit();
        throw new InvalidOperationException($"{command[0]} at {address} has ended: {LastLines}");
    }

    /// <summary>Ends it with SIGTERM, and waits until it has exited.</summary>
    public async Task StopAsync()
    {
        Signals.Send(Id, Signals.Terminate);
        await _process!.WaitForExitAsync();
        Kill();
    }

    /// <summary>Sends SIGKILL without waiting for the exit. <see cref="Kill"/> must follow.</summary>
    public void BeginKill() => _process?.Kill();

    /// <summary>Ends it as kill -9 does.</summary>
    public void Kill()
    {
        _process?.Kill();
        _process?.WaitForExit();
        _process?.Dispose();
        _process = null;
    }

    public void Dispose() => Kill();

    private void Keep(object sender, DataReceivedEventArgs line)
    {
        lock (_lastLines)
        {
            if (line.Data is not null)
                _lastLines.Enqueue(line.Data);
            if (_lastLines.Count > LinesKept)
                _lastLines.Dequeue();
        }
    }
}
