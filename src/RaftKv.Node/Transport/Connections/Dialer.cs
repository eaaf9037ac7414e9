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
internal sealed class Dialer(Func<DnsEndPoint, IPAddress[]> resolve)
{
    private const int NamesMax = 256;

    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(0.05);
    private static readonly TimeSpan AttemptDelay = TimeSpan.FromSeconds(0.25);
    private static readonly TimeSpan RoundInterval = TimeSpan.FromSeconds(1);

    // The last address reached for each name, so that members can reconnect during a DNS outage.
    private readonly ConcurrentDictionary<DnsEndPoint, IPEndPoint> _reached = [];

    public Dialer()
        : this(static name => Dns.GetHostAddresses(name.Host, name.AddressFamily))
    {
    }

    private static TimeProvider Time => ThreadTime.Instance;

    /// <summary>Connects to the first address that responds, and returns which of the given addresses it was.</summary>
    /// <exception cref="SocketException">All addresses refused the connection, or there is none.</exception>
    /// <exception cref="OperationCanceledException">The token was cancelled.</exception>
    public (Socket Socket, EndPoint Address) Dial(EndPoint[] addresses, CancellationToken token)
    {
        using Attempts attempts = new();
        Dictionary<EndPoint, Task<IPEndPoint[]>> lookUps = addresses.ToDictionary(address => address, LookUp);
        for (long roundAt = Time.GetTimestamp(); ; token.ThrowIfCancellationRequested())
        {
            if (attempts.AreOver)
                Task.WaitAny([.. lookUps.Values], (int)LookInterval.TotalMilliseconds, token);
            foreach (EndPoint address in addresses)
            {
                if (lookUps.GetValueOrDefault(address) is { IsCompleted: true } lookUp && lookUps.Remove(address))
                    attempts.Add(address, PlacesOf(lookUp, address, attempts));
            }
            if (attempts.Continue() is var (socket, connected))
            {
                Remember(connected);
                return (socket, connected.Address);
            }
            if (attempts.AreOver && lookUps.Count == 0)
                throw attempts.Failure;
            if (Time.GetElapsedTime(roundAt) < RoundInterval)
                continue;
            roundAt = Time.GetTimestamp();
            foreach (EndPoint address in addresses)
            {
                if (lookUps.ContainsKey(address))
                    attempts.Add(address, LastReached(address));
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
            OwnThread.RunAsync("RaftKv name", () => Array.ConvertAll(resolve(name), found => new IPEndPoint(found, name.Port)));
        lookUp.ContinueWith(static late => late.Exception, CancellationToken.None, TaskContinuationOptions.OnlyOnFaulted, TaskScheduler.Default);
        return lookUp;
    }

    private IPEndPoint[] PlacesOf(Task<IPEndPoint[]> lookUp, EndPoint address, Attempts attempts)
    {
        try
        {
            return lookUp.GetAwaiter().GetResult();
        }
        catch (SocketException e)
        {
            attempts.Failure = e;
            return e.SocketErrorCode == SocketError.TryAgain ? LastReached(address) : [];
        }
    }

    private IPEndPoint[] LastReached(EndPoint address) =>
        address is DnsEndPoint name && _reached.TryGetValue(name, out IPEndPoint? place) ? [place] : [];

    private void Remember(Target reached)
    {
        if (reached.Address is not DnsEndPoint name)
            return;
        if (_reached.Count >= NamesMax)
            _reached.Clear();
        _reached[name] = reached.Place;
    }

    private sealed record Target(EndPoint Address, IPEndPoint Place);

    // The connection attempts in progress. A connect cannot be interrupted on every system, so they are non-blocking and polled.
    private sealed class Attempts : IDisposable
    {
        private readonly Queue<Target> _waiting = [];
        private readonly Dictionary<Socket, Target> _begun = [];
        private long _begunAt;

        public bool AreOver => _waiting.Count == 0 && _begun.Count == 0;

        public SocketException Failure { get; set; } = new((int)SocketError.HostNotFound);

        public void Add(EndPoint address, IPEndPoint[] places)
        {
            foreach (Target target in places.Select(place => new Target(address, place)).Where(target => !_waiting.Contains(target)))
                _waiting.Enqueue(target);
        }

        // Starts the next attempt if it is due, and waits briefly. The caller owns a returned socket.
        public (Socket, Target)? Continue()
        {
            while ((_begun.Count == 0 || Time.GetElapsedTime(_begunAt) >= AttemptDelay) && _waiting.TryDequeue(out Target? next))
                Begin(next);
            if (_begun.Count == 0)
                return null;
            (List<Socket> writable, List<Socket> failed) = ([.. _begun.Keys], [.. _begun.Keys]);
            Socket.Select(null, writable, failed, LookInterval);
            foreach (Socket socket in writable.Union(failed))
            {
                int error = (int)socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error)!;
                _begun.Remove(socket, out Target? target);
                if (error == 0)
                    return (socket, target!);
                Failure = new SocketException(error);
                socket.Dispose();
            }
            return null;
        }

        public void Dispose()
        {
            foreach (Socket socket in _begun.Keys)
                socket.Dispose();
        }

        private void Begin(Target target)
        {
            Socket? socket = null;
            try
            {
                socket = new Socket(target.Place.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { Blocking = false };
                socket.Connect(target.Place);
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
            _begun.Add(socket, target);
            _begunAt = Time.GetTimestamp();
        }
    }
}
