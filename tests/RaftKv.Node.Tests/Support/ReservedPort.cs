using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace RaftKv.Node.Tests.Support;

/// <summary>
/// A port of 127.0.0.1 that stays the test's own while whoever listens there is away. A socket that is bound and does not listen keeps it:
/// the system gives the port to nobody who asks for any, and lets it be bound by name. Only Linux allows that second bind, so
/// elsewhere the port is merely one that was free a moment ago, and that no other instance has.
/// </summary>
internal sealed class ReservedPort : IDisposable
{
    private static readonly ConcurrentDictionary<int, ReservedPort> Taken = [];

    private readonly Socket _keeper = Loopback.Bind();

    public ReservedPort()
    {
        while (!Taken.TryAdd(Loopback.AddressOf(_keeper).Port, this))
        {
            using Socket duplicate = _keeper;
            _keeper = Loopback.Bind();
        }
        Address = Loopback.AddressOf(_keeper);
        if (!OperatingSystem.IsLinux())
            _keeper.Dispose();
    }

    public IPEndPoint Address { get; }

    /// <summary>A socket bound to the port, for whoever is to listen there next.</summary>
    public Socket Bind() => Loopback.Bind(Address.Port);

    public void Dispose()
    {
        _keeper.Dispose();
        Taken.TryRemove(KeyValuePair.Create(Address.Port, this));
    }
}
