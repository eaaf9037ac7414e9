using System.Diagnostics;
using System.Net.Sockets;
using RaftKv.Storage.Disk;

namespace RaftKv.Load.Overview;

/// <summary>
/// The least that a replicated write costs on this machine: a client, a leader and two followers with one thread each, TCP on loopback, and one write
/// and flush on each member. There is no protocol and no store.
/// </summary>
internal static class Floor
{
    private const int LogBytes = 32 << 20;
    private const int PageBytes = 4096;

    /// <summary>Sends one write at a time.</summary>
    public static Sample Run(string path, int bytes, int seconds)
    {
        using IStorageDirectory directory = OsDirectory.Open(path);
        using Log own = new(directory, "leader"), firstLog = new(directory, "first"), secondLog = new(directory, "second");
        (Socket client, Socket fromClient) = Connect();
        (Socket toFirst, Socket first) = Connect();
        (Socket toSecond, Socket second) = Connect();
        Task[] members =
        [
            Start(() => Follow(first, firstLog, bytes)), Start(() => Follow(second, secondLog, bytes)),
            Start(() => Lead(fromClient, [toFirst, toSecond], own, bytes)),
        ];
        List<long> ticks = [];
        (byte[] payload, byte[] response) = (new byte[bytes], new byte[1]);
        long end = Stopwatch.GetTimestamp() + (seconds * Stopwatch.Frequency);
        for (long start = Stopwatch.GetTimestamp(); start < end; start = Stopwatch.GetTimestamp())
        {
            client.Send(payload);
            client.Receive(response);
            ticks.Add(Stopwatch.GetTimestamp() - start);
        }
        client.Shutdown(SocketShutdown.Send);
        Task.WaitAll(members);
        Array.ForEach([client, fromClient, toFirst, first, toSecond, second], socket => socket.Dispose());
        return new Sample([.. ticks.Order()], seconds);
    }

    private static void Lead(Socket client, Socket[] followers, Log log, int bytes)
    {
        (byte[] payload, long[] acknowledged) = (new byte[bytes], new long[followers.Length]);
        List<Socket> readable = [];
        for (long sent = 1; TryReceive(client, payload); sent++)
        {
            Array.ForEach(followers, follower => follower.Send(payload));
            log.Persist(payload);
            while (acknowledged.Max() < sent)
            {
                readable.Clear();
                readable.AddRange(followers);
                Socket.Select(readable, null, null, Timeout.InfiniteTimeSpan);
                foreach (Socket follower in readable)
                    acknowledged[Array.IndexOf(followers, follower)] += follower.Receive(payload);
            }
            client.Send(payload.AsSpan(0, 1));
        }
        Array.ForEach(followers, follower => follower.Shutdown(SocketShutdown.Send));
    }

    private static void Follow(Socket leader, Log log, int bytes)
    {
        byte[] payload = new byte[bytes];
        while (TryReceive(leader, payload))
        {
            log.Persist(payload);
            leader.Send(payload.AsSpan(0, 1));
        }
    }

    private static bool TryReceive(Socket socket, Span<byte> rest)
    {
        while (!rest.IsEmpty && socket.Receive(rest) is > 0 and var count)
            rest = rest[count..];
        return rest.IsEmpty;
    }

    private static (Socket Near, Socket Far) Connect()
    {
        using Socket listener = Loopback.Bind();
        listener.Listen();
        Socket near = new(listener.AddressFamily, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        near.Connect(listener.LocalEndPoint!);
        Socket far = listener.Accept();
        far.NoDelay = true;
        return (near, far);
    }

    private static Task Start(Action member) =>
        Task.Factory.StartNew(member, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    // The file is filled first, so that a flush writes no metadata.
    private sealed class Log : IDisposable
    {
        private readonly IStorageFile _file;
        private long _end;

        public Log(IStorageDirectory directory, string name)
        {
            _file = directory.Create(name);
            byte[] page = new byte[PageBytes];
            for (long at = 0; at < LogBytes; at += PageBytes)
                _file.Write(at, page);
            _file.Flush();
        }

        public void Persist(byte[] payload)
        {
            _end = _end + payload.Length > LogBytes ? 0 : _end;
            _file.Write(_end, payload);
            _file.Flush();
            _end += payload.Length;
        }

        public void Dispose() => _file.Dispose();
    }
}
