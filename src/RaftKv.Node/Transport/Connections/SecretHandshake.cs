using System.Security.Cryptography;
using System.Text;

namespace RaftKv.Node.Transport;

/// <summary>
/// Both sides of a connection prove that they know the cluster's secret, without saying it, before anything else is read. Does nothing when the
/// transport has none. Bytes: docs/internals/wire.md.
/// </summary>
/// <remarks>
/// The side that connected proves it first, so a stranger that connects learns nothing to try secrets against. Each proof is over the random
/// numbers of both sides and names its own side: none can be sent back, or used again.
/// </remarks>
internal sealed class SecretHandshake(TcpTransportOptions options)
{
    /// <summary>Why a proof is refused. Whoever is told so may try his previous secret.</summary>
    public const string Another = "it has another shared secret";

    public const string NotShown = "it did not show that it knows the shared secret";
    public const string NotAsked = "it does not ask for the shared secret";

    private const int PartBytes = 32;

    // The present one first.
    private readonly byte[][] _keys = options.SharedSecret is null
        ? []
        : [.. new[] { options.SharedSecret, options.PreviousSharedSecret }.OfType<string>().Select(Encoding.UTF8.GetBytes)];

    public bool HasPrevious => _keys.Length > 1;

    private static ReadOnlySpan<byte> Magic => "RKS1"u8;

    private static ReadOnlySpan<byte> Connecting => "raftkv connects"u8;

    private static ReadOnlySpan<byte> Accepting => "raftkv accepts"u8;

    /// <summary>Examines the side that connected; returns why it is refused, in words, or null.</summary>
    public string? Accept(Connection connection)
    {
        if (_keys.Length == 0)
            return null;
        if (!TryTake(connection, out byte[] theirs))
            return RefusalOr(connection, NotShown, waits: false);
        byte[] own = RandomNumberGenerator.GetBytes(PartBytes);
        Send(connection, own);
        byte[] covered = [.. theirs, .. own, .. connection.ChannelBinding];
        if (!TryTake(connection, out byte[] proof)
            || _keys.SelectMany(SecretForms.Of).FirstOrDefault(key => Proves(proof, key, Connecting, covered)) is not { } known)
        {
            return Another;
        }
        Send(connection, Prove(known, Accepting, covered));
        return null;
    }

    /// <summary>Introduces this side to the one that accepts; returns why not, in words, or null.</summary>
    public string? Connect(Connection connection, bool byPrevious)
    {
        if (_keys.Length == 0)
            return null;
        byte[] key = _keys[byPrevious ? 1 : 0];
        byte[] own = RandomNumberGenerator.GetBytes(PartBytes);
        Send(connection, own);
        if (!TryTake(connection, out byte[] theirs))
            return RefusalOr(connection, NotAsked, waits: true);
        byte[] covered = [.. own, .. theirs, .. connection.ChannelBinding];
        Send(connection, Prove(key, Connecting, covered));
        if (!TryTake(connection, out byte[] proof))
            return RefusalOr(connection, NotShown, waits: true);
        return Proves(proof, key, Accepting, covered) ? null : Another;
    }

    private string RefusalOr(Connection connection, string otherwise, bool waits)
    {
        if (!waits && connection.Arrived.All.Length < Frame.HeaderBytes)
            return otherwise;
        WireFormat handshake = WireFormat.OfHandshake(options.ClusterId);
        FrameStatus status = FrameReader.Read(connection, handshake, Handshake.BytesMax, out FrameKind kind, out byte[] body);
        return status == FrameStatus.Done && kind == FrameKind.Refusal ? Refusal.Read(body) : otherwise;
    }

    private static void Send(Connection connection, ReadOnlySpan<byte> part) => connection.Send([.. Magic, .. part]);

    // False when something else comes, which is left where it is, or nothing more.
    private static bool TryTake(Connection connection, out byte[] part)
    {
        part = [];
        while (true)
        {
            ReadOnlySpan<byte> arrived = connection.Arrived.All.FirstSpan;
            int known = Math.Min(arrived.Length, Magic.Length);
            if (!arrived[..known].SequenceEqual(Magic[..known]))
                return false;
            if (arrived.Length >= Magic.Length + PartBytes)
            {
                part = arrived.Slice(Magic.Length, PartBytes).ToArray();
                connection.Arrived.Take(Magic.Length + PartBytes);
                return true;
            }
            if (!connection.Receive())
                return false;
        }
    }

    private static bool Proves(byte[] proof, byte[] key, ReadOnlySpan<byte> side, byte[] covered) =>
        CryptographicOperations.FixedTimeEquals(proof, Prove(key, side, covered));

    private static byte[] Prove(byte[] key, ReadOnlySpan<byte> side, byte[] covered) => HMACSHA256.HashData(key, (byte[])[.. side, .. covered]);
}
