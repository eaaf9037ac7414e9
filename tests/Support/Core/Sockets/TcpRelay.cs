using System.Net;
using System.Net.Sockets;

namespace RaftKv.Tests.Support;

/// <summary>A TCP balancer on loopback. As with a real one, an open connection stays with its target when another target is offered.</summary>
internal sealed class TcpRelay : IAsyncDisposable
{
    private readonly Socket _listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _accepting;
    private volatile int _targetPort;
    private volatile bool _isFrozen;
    private int _acceptedCount;
    private readonly TaskCompletionSource _limitReached = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _bytesLeft = long.MaxValue;

    public TcpRelay(int targetPort)
    {
        _targetPort = targetPort;
        _listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        _listener.Listen();
        Port = ((IPEndPoint)_listener.LocalEndPoint!).Port;
        _accepting = AcceptAsync();
    }

    public int Port { get; }

    public string Url => $"http://127.0.0.1:{Port}";

    public int AcceptedCount => Volatile.Read(ref _acceptedCount);

    /// <summary>Sends new connections to another port.</summary>
    public void Offer(int targetPort) => _targetPort = targetPort;

    /// <summary>Passes no more bytes on, but keeps accepting and acknowledging them, as the system of a frozen process does.</summary>
    public void Freeze() => _isFrozen = true;

    /// <summary>Freezes after about so many more bytes. The task completes then.</summary>
    public Task FreezeAfterAsync(long bytes)
    {
        Interlocked.Exchange(ref _bytesLeft, bytes);
        return _limitReached.Task;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _accepting;
        _listener.Dispose();
        _stop.Dispose();
    }

    private async Task AcceptAsync()
    {
        List<Task> connections = [];
        try
        {
            while (true)
                connections.Add(RelayAsync(await _listener.AcceptAsync(_stop.Token)));
        }
        catch (OperationCanceledException)
        {
            // A connection ends with an exception when either side closes it.
            await Task.WhenAll(connections).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        }
    }

    private async Task RelayAsync(Socket accepted)
    {
        using Socket near = accepted, far = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        near.NoDelay = far.NoDelay = true;
        Interlocked.Increment(ref _acceptedCount);
        await far.ConnectAsync(IPAddress.Loopback, _targetPort, _stop.Token);
        await Task.WhenAny(CopyAsync(near, far), CopyAsync(far, near));
    }

    private async Task CopyAsync(Socket from, Socket to)
    {
        byte[] bytes = new byte[16 * 1024];
        for (int count; (count = await from.ReceiveAsync(bytes, _stop.Token)) > 0;)
        {
            if (Interlocked.Add(ref _bytesLeft, -count) < 0)
                _limitReached.TrySetResult();
            else if (!_isFrozen)
                await to.SendAsync(bytes.AsMemory(0, count), _stop.Token);
        }
    }
}
