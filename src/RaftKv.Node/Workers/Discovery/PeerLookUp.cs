using System.Net;
using System.Net.Sockets;

namespace RaftKv.Node.Workers;

/// <summary>Asks a source of peers, and DNS for the names among them, on a thread that may wait.</summary>
/// <param name="source">The source.</param>
/// <param name="family">The one family of addresses in which this node listens; null for both.</param>
/// <param name="time">The clock.</param>
internal sealed class PeerLookUp(IPeerSource source, AddressFamily? family, TimeProvider time)
{
    private const int FailureLengthMax = 500;
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(5);

    // A call that does not end when it is told to is waited for again, so that a source that hangs costs one call and not one for each look.
    private Task<IReadOnlyList<EndPoint>>? _asked;

    /// <summary>Never throws.</summary>
    /// <returns>The addresses; and why they may not be all, in words, empty when nothing failed.</returns>
    public (IReadOnlyList<string> Addresses, string Failure) Find(CancellationToken stopping)
    {
        using CancellationTokenSource patience = new(Patience, time);
        using CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(patience.Token, stopping);
        List<string> addresses = [];
        string failure = "";
        try
        {
            foreach (EndPoint entry in Ask(either.Token))
            {
                try
                {
                    addresses.AddRange(Resolve(entry).Select(MemberEndPoint.Format));
                }
                catch (SocketException e)
                {
                    failure = $"the name {((DnsEndPoint)entry).Host} cannot be resolved ({e.Message})";
                }
            }
        }
        catch (Exception e)
        {
            // The source is the application's code.
            string reason = e is OperationCanceledException ? "it did not respond in time" : e.GetBaseException().Message;
            failure = $"PeerSource failed ({reason})";
        }

        return (addresses, failure.Length > FailureLengthMax ? failure[..FailureLengthMax] : failure);
    }

    private IReadOnlyList<EndPoint> Ask(CancellationToken token)
    {
        Task<IReadOnlyList<EndPoint>> asked = _asked is { IsCompleted: false } ? _asked : _asked = source.FindAsync(token);
        asked.Wait(token);
        return asked.Result;
    }

    // A name of both families stands for the same replicas twice, and one that listens in one family is reached in no other.
    private IEnumerable<IPEndPoint> Resolve(EndPoint entry)
    {
        if (entry is not DnsEndPoint name)
            return [(IPEndPoint)entry];
        IPAddress[] all = Dns.GetHostAddresses(name.Host);
        IPAddress[] fitting = [.. all.Where(address => address.AddressFamily == (family ?? AddressFamily.InterNetwork))];
        return (fitting.Length > 0 ? fitting : all).Select(address => new IPEndPoint(address, name.Port));
    }
}
