using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;

namespace RaftKv.Tests.Support;

/// <summary>
/// A port on 127.0.0.1 that stays reserved while its listener is down. A bound socket that does not listen holds it: the system never assigns it as
/// an ephemeral port, but allows an explicit bind. Only Linux allows that second bind. Elsewhere, the port is merely one that was just free and that
/// no other instance uses.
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

    /// <summary>Returns a socket bound to the port, for the next listener.</summary>
    public Socket Bind() => Loopback.Bind(Address.Port);

    public void Dispose()
    {
        _keeper.Dispose();
        Taken.TryRemove(KeyValuePair.Create(Address.Port, this));
    }
}
