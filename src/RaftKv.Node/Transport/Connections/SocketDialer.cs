using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using RaftKv.Node.Threads;

namespace RaftKv.Node.Transport;

/// <summary>Opens outgoing sockets. It blocks the calling thread, and can be cancelled.</summary>
/// <remarks>
/// An address that drops packets does not delay the others, because the next one is tried in parallel (RFC 8305). While none responds, the name is
/// resolved again every second, because its host may have moved. A new attempt is started too, because the kernel retransmits less and less often.
/// </remarks>
internal sealed class SocketDialer(Func<DnsEndPoint, IPAddress[]> resolve)
{
    private const int CachedHostNamesMax = 256;

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(0.05);
    private static readonly TimeSpan AttemptDelay = TimeSpan.FromSeconds(0.25);
    private static readonly TimeSpan DnsRefreshInterval = TimeSpan.FromSeconds(1);

    // The last address reached for each name, so that members can reconnect during a DNS outage.
    private readonly ConcurrentDictionary<DnsEndPoint, IPEndPoint> _lastReached = [];

    public SocketDialer()
        : this(static name => Dns.GetHostAddresses(name.Host, name.AddressFamily))
    {
    }

    private static TimeProvider Time => ThreadTimeProvider.Instance;

    /// <summary>Connects to the first address that responds, and returns which of the given addresses it was.</summary>
    /// <exception cref="SocketException">All addresses refused the connection, or there is none.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public (Socket Socket, EndPoint Address) Dial(EndPoint[] addresses, CancellationToken token)
    {
        using ParallelConnectAttempts attempts = new();
        Dictionary<EndPoint, Task<IPEndPoint[]>> lookUps = addresses.ToDictionary(address => address, LookUp);
        for (long lastRefreshAt = Time.GetTimestamp(); ; token.ThrowIfCancellationRequested())
        {
            if (attempts.AreExhausted)
                Task.WaitAny([.. lookUps.Values], (int)PollInterval.TotalMilliseconds, token);
            foreach (EndPoint address in addresses)
            {
                if (lookUps.GetValueOrDefault(address) is { IsCompleted: true } lookUp && lookUps.Remove(address))
                    attempts.Add(address, ResolvedEndPoints(lookUp, address, attempts));
            }
            if (attempts.Poll() is var (socket, connected))
            {
                CacheResolvedAddress(connected);
                return (socket, connected.Address);
            }
            if (attempts.AreExhausted && lookUps.Count == 0)
                throw attempts.Failure;
            if (Time.GetElapsedTime(lastRefreshAt) < DnsRefreshInterval)
                continue;
            lastRefreshAt = Time.GetTimestamp();
            foreach (EndPoint address in addresses)
            {
                if (lookUps.ContainsKey(address))
                    attempts.Add(address, CachedEndPoints(address));
                else
                    lookUps.Add(address, LookUp(address));
            }
        }
    }

    // A DNS lookup cannot be cancelled, so a slow one is abandoned on its own thread.
    private Task<IPEndPoint[]> LookUp(EndPoint address)
    {
        if (address is not DnsEndPoint name)
            return Task.FromResult<IPEndPoint[]>([(IPEndPoint)address]);
        Task<IPEndPoint[]> lookUp =
            DedicatedThread.RunAsync("RaftKv name", () => Array.ConvertAll(resolve(name), found => new IPEndPoint(found, name.Port)));
        lookUp.ContinueWith(static task => task.Exception, CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
        return lookUp;
    }

    private IPEndPoint[] ResolvedEndPoints(Task<IPEndPoint[]> lookUp, EndPoint address, ParallelConnectAttempts attempts)
    {
        try
        {
            return lookUp.GetAwaiter().GetResult();
        }
        catch (SocketException e)
        {
            attempts.Failure = e;
            return e.SocketErrorCode == SocketError.TryAgain ? CachedEndPoints(address) : [];
        }
    }

    private IPEndPoint[] CachedEndPoints(EndPoint address) =>
        address is DnsEndPoint name && _lastReached.TryGetValue(name, out IPEndPoint? endPoint) ? [endPoint] : [];

    private void CacheResolvedAddress(Target reached)
    {
        if (reached.Address is not DnsEndPoint name)
            return;
        if (_lastReached.Count >= CachedHostNamesMax)
            _lastReached.Clear();
        _lastReached[name] = reached.Resolved;
    }

    private sealed record Target(EndPoint Address, IPEndPoint Resolved);

    // The connection attempts in progress. A connect cannot be interrupted on every system, so they are non-blocking and polled.
    private sealed class ParallelConnectAttempts : IDisposable
    {
        private readonly Queue<Target> _waiting = [];
        private readonly Dictionary<Socket, Target> _inProgress = [];
        private long _lastStartedAt;

        public bool AreExhausted => _waiting.Count == 0 && _inProgress.Count == 0;

        public SocketException Failure { get; set; } = new((int)SocketError.HostNotFound);

        public void Add(EndPoint address, IPEndPoint[] endPoints)
        {
            foreach (Target target in endPoints.Select(endPoint => new Target(address, endPoint)).Where(target => !_waiting.Contains(target)))
                _waiting.Enqueue(target);
        }

        // Starts the next attempt if it is due, and waits briefly. The caller owns a returned socket.
        public (Socket, Target)? Poll()
        {
            while ((_inProgress.Count == 0 || Time.GetElapsedTime(_lastStartedAt) >= AttemptDelay) && _waiting.TryDequeue(out Target? next))
                Begin(next);
            if (_inProgress.Count == 0)
                return null;
            (List<Socket> writable, List<Socket> failed) = ([.. _inProgress.Keys], [.. _inProgress.Keys]);
            Socket.Select(null, writable, failed, PollInterval);
            foreach (Socket socket in writable.Union(failed))
            {
                int error = (int)socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error)!;
                _inProgress.Remove(socket, out Target? target);
                if (error == 0)
                    return (socket, target!);
                Failure = new SocketException(error);
                socket.Dispose();
            }
            return null;
        }

        public void Dispose()
        {
            foreach (Socket socket in _inProgress.Keys)
                socket.Dispose();
        }

        private void Begin(Target target)
        {
            Socket? socket = null;
            try
            {
                socket = new Socket(target.Resolved.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { Blocking = false };
                socket.Connect(target.Resolved);
            }
            catch (SocketException e)
            {
                if (socket is null || e.SocketErrorCode is not (SocketError.WouldBlock or SocketError.InProgress))
                {
                    Failure = e;
                    socket?.Dispose();
                    return;
                }
            }
            _inProgress.Add(socket, target);
            _lastStartedAt = Time.GetTimestamp();
        }
    }
}
