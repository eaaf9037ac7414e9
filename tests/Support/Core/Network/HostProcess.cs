using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace RaftKv.Tests.Network;

/// <summary>A program that runs on a <see cref="TestHost"/>, and ends with it at the latest.</summary>
internal sealed partial class HostProcess : IDisposable
{
    private const int Kill = 9;
    private const int Terminate = 15;
    private const int Continue = 18;
    private const int Stop = 19;
    private const int ShownLinesMax = 60;

    private static readonly TimeSpan WaitLimit = TimeSpan.FromMinutes(3);

    private readonly string _host;

    // nsenter, which starts the program, stops when it stops, and ends as it ends.
    private readonly Process _parent;
    private readonly ConcurrentQueue<string> _lines = [];
    private bool _isDisposed;

    internal HostProcess(string host, ProcessStartInfo start)
    {
        _host = host;
        _parent = new Process { StartInfo = start };
        _parent.OutputDataReceived += Keep;
        _parent.ErrorDataReceived += Keep;
        _parent.Start();
        _parent.BeginOutputReadLine();
        _parent.BeginErrorReadLine();
        Ended = EndAsync();
    }

    /// <summary>Completes with its exit code.</summary>
    public Task<int> Ended { get; }

    /// <summary>What it has written, to both outputs.</summary>
    public string Log => string.Join('\n', _lines);

    public StreamWriter Input => _parent.StandardInput;

    /// <summary>Its number on the machine, as in <c>/proc</c>; null when it has ended.</summary>
    public int? Id
    {
        get
        {
            int? id = null;
            Assert.True(SpinWait.SpinUntil(() => _parent.HasExited || (id = Namespaces.ChildOf(_parent.Id)) is not null, WaitLimit));
            return id;
        }
    }

    /// <summary>Waits until it has written something.</summary>
    public async Task ReportsAsync(string text)
    {
        bool HasReported() => _lines.Any(line => line.Contains(text, StringComparison.Ordinal));
        using CancellationTokenSource deadline = new(WaitLimit);
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(20), TimeProvider.System);
        while (!HasReported() && !Ended.IsCompleted && !deadline.IsCancellationRequested)
            await timer.WaitForNextTickAsync(CancellationToken.None);
        Assert.True(HasReported(), $"The process on {_host} did not say '{text}':\n{Log}");
    }

    /// <summary>Sends SIGTERM and waits for its exit code.</summary>
    public Task<int> StopAsync() => EndByAsync(Terminate);

    /// <summary>Sends SIGKILL and waits for its end.</summary>
    public Task KillAsync() => EndByAsync(Kill);

    /// <summary>Lets it stand still. Its kernel goes on accepting connections and bytes.</summary>
    public void Freeze()
    {
        Assert.Equal(0, Signal(Id!.Value, Stop));
        Assert.True(SpinWait.SpinUntil(() => File.ReadAllText($"/proc/{_parent.Id}/stat").Contains(") T ", StringComparison.Ordinal), WaitLimit));
    }

    /// <summary>Lets it go on.</summary>
    public void Thaw() => Assert.Equal(0, Signal(_parent.Id, Continue));

    public void Dispose()
    {
        if (_isDisposed)
            return;
        _isDisposed = true;
        Send(Kill);
        _parent.WaitForExit();
        TestContext.Current.TestOutputHelper?.WriteLine($"--- {_host}\n{string.Join('\n', _lines.TakeLast(ShownLinesMax))}");
    }

    private void Keep(object sender, DataReceivedEventArgs line)
    {
        if (line.Data is { } text)
            _lines.Enqueue(text);
    }

    private async Task<int> EndAsync()
    {
        await _parent.WaitForExitAsync();
        return _parent.ExitCode;
    }

    private Task<int> EndByAsync(int signal)
    {
        Send(signal);
        return Ended.WaitAsync(WaitLimit);
    }

    // Either may have ended by itself meanwhile.
    private void Send(int signal)
    {
        if (Id is { } id && Signal(id, signal) == 0)
            _ = Signal(_parent.Id, Continue);
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int Signal(int process, int signal);
}
