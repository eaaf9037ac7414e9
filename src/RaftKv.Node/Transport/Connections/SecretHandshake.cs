using System.Security.Cryptography;
using RaftKv.Raft;

namespace RaftKv.Node.Transport;

/// <summary>
/// Before anything else is read, both sides prove that they know the cluster's secret without sending it. Does nothing if the transport has no
/// secret. The encoding is in docs/internals/wire.md.
/// </summary>
/// <remarks>
/// The dialer proves first, so an unauthenticated dialer gets nothing to test guesses against. Each proof covers both nonces and names its own side,
/// so it cannot be reflected or replayed. A marker in both nonces selects the stretched key.
/// </remarks>
internal sealed class SecretHandshake(TcpTransportOptions options)
{
    private const string Another = "it has another shared secret";
    private const int PartBytes = 32;

    private static readonly Refusal NotShown = new("it did not show that it knows the shared secret", RefusalCode.SecretMissing);
    private static readonly Refusal NotAsked = new("it does not ask for the shared secret", RefusalCode.SecretMissing);

    private static readonly Refusal Withheld = new(
        "it claims to run an earlier release, and gets that release's weaker proof of the shared secret only after such a member has connected to "
        + "this one", RefusalCode.ProofWithheld);

    // The current secret comes first.
    private readonly SecretKey[] _keys = options.SharedSecret is null
        ? []
        : [.. new[] { options.SharedSecret, options.PreviousSharedSecret }.OfType<string>().Select(static secret => new SecretKey(secret))];

    public bool HasPrevious => _keys.Length > 1;

    private static ReadOnlySpan<byte> Magic => "RKS1"u8;

    private static ReadOnlySpan<byte> Stretches => "pbkdf2v1"u8;

    private static ReadOnlySpan<byte> Connecting => "raftkv connects"u8;

    private static ReadOnlySpan<byte> Accepting => "raftkv accepts"u8;

    /// <summary>Derives the key ahead of time, so that this does not count against a connection's deadline.</summary>
    public void Prepare(bool byPrevious) => _ = _keys.ElementAtOrDefault(byPrevious ? 1 : 0)?.Stretched;

    /// <summary>Runs the acceptor's side. Returns the reason to reject the dialer, or null.</summary>
    public Refusal? Accept(Connection connection)
    {
        if (_keys.Length == 0)
            return null;
        if (!TryTake(connection, out byte[] theirs))
            return RefusalOr(connection, NotShown, waits: false);
        byte[] own = Nonce();
        Send(connection, own);
        byte[] covered = [.. theirs, .. own, .. connection.ChannelBinding];
        bool isStretched = theirs.AsSpan().EndsWith(Stretches);
        IEnumerable<byte[]> keys = _keys.SelectMany(key => isStretched ? [key.Stretched] : SecretForms.Of(key.Plain));
        if (!TryTake(connection, out byte[] proof))
            return NotShown;
        if (keys.FirstOrDefault(key => Proves(proof, key, Connecting, covered)) is not { } known)
            return new Refusal(Another, RefusalCode.WrongSecret);
        connection.HasPlainProof = !isStretched;
        Send(connection, Prove(known, Accepting, covered));
        return null;
    }

    /// <summary>Runs the dialer's side. Returns why it failed, or null.</summary>
    public Refusal? Connect(Connection connection, ConnectionPurpose purpose, bool byPrevious)
    {
        if (_keys.Length == 0)
            return null;
        byte[] own = Nonce();
        Send(connection, own);
        if (!TryTake(connection, out byte[] theirs))
            return RefusalOr(connection, NotAsked, waits: true);
        bool isStretched = theirs.AsSpan().EndsWith(Stretches);
        if (!isStretched && !options.LegacyProofPolicy.AreAllowed(purpose))
            return Withheld;
        byte[] key = isStretched ? _keys[byPrevious ? 1 : 0].Stretched : _keys[byPrevious ? 1 : 0].Plain;
        byte[] covered = [.. own, .. theirs, .. connection.ChannelBinding];
        Send(connection, Prove(key, Connecting, covered));
        if (!TryTake(connection, out byte[] proof))
            return RefusalOr(connection, NotShown, waits: true);
        connection.HasPlainProof = !isStretched;
        return Proves(proof, key, Accepting, covered) ? null : new Refusal(Another, RefusalCode.WrongSecret);
    }

    private static byte[] Nonce() => [.. RandomNumberGenerator.GetBytes(PartBytes - Stretches.Length), .. Stretches];

    private Refusal RefusalOr(Connection connection, Refusal otherwise, bool waits)
    {
        if (!waits && connection.Arrived.All.Length < Frame.HeaderBytes)
            return otherwise;
        WireFormat handshake = WireFormat.OfHandshake(options.ClusterId);
        FrameStatus status = FrameReader.Read(connection, handshake, Handshake.BytesMax, out FrameKind kind, out byte[] body);
        return status != FrameStatus.Done || kind != FrameKind.Refusal ? otherwise
            : waits ? Refusal.Receive(connection, handshake, body, options.Self, NodeId.None)
            : new Refusal(Refusal.Read(body));
    }

    private static void Send(Connection connection, ReadOnlySpan<byte> part) => connection.Send([.. Magic, .. part]);

    // Returns false if the connection closes or other data arrives. That data is not consumed.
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
