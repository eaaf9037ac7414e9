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
    private const string WrongSecretText = "it has another shared secret";
    private const int PartBytes = 32;

    private static readonly Refusal ProofMissing = new("it did not show that it knows the shared secret", RefusalCode.SecretMissing);
    private static readonly Refusal SecretNotRequested = new("it does not ask for the shared secret", RefusalCode.SecretMissing);

    private static readonly Refusal LegacyProofWithheld = new(
        "it claims to run an earlier release, and gets that release's weaker proof of the shared secret only after such a member has connected to "
        + "this one", RefusalCode.ProofWithheld);

    // The current secret comes first.
    private readonly SecretKey[] _keys = options.SharedSecret is null
        ? []
        : [.. new[] { options.SharedSecret, options.PreviousSharedSecret }.OfType<string>().Select(static secret => new SecretKey(secret))];

    public bool HasPrevious => _keys.Length > 1;

    private static ReadOnlySpan<byte> Magic => "RKS1"u8;

    private static ReadOnlySpan<byte> StretchMarker => "pbkdf2v1"u8;

    private static ReadOnlySpan<byte> DialerLabel => "raftkv connects"u8;

    private static ReadOnlySpan<byte> AcceptorLabel => "raftkv accepts"u8;

    /// <summary>Derives the key ahead of time, so that this does not count against a connection's deadline.</summary>
    public void Prepare(bool usePrevious) => _ = _keys.ElementAtOrDefault(usePrevious ? 1 : 0)?.Stretched;

    /// <summary>Runs the acceptor's side. Returns the reason to reject the dialer, or null.</summary>
    public Refusal? Accept(PeerConnection connection)
    {
        if (_keys.Length == 0)
            return null;
        if (!TryReadPart(connection, out byte[] peerNonce))
            return ReadRefusal(connection, ProofMissing, waits: false);
        byte[] localNonce = Nonce();
        Send(connection, localNonce);
        byte[] transcript = [.. peerNonce, .. localNonce, .. connection.ChannelBinding];
        bool isStretched = peerNonce.AsSpan().EndsWith(StretchMarker);
        IEnumerable<byte[]> keys = _keys.SelectMany(key => isStretched ? [key.Stretched] : SecretForms.Of(key.Plain));
        if (!TryReadPart(connection, out byte[] proof))
            return ProofMissing;
        if (keys.FirstOrDefault(key => VerifyProof(proof, key, DialerLabel, transcript)) is not { } matchedKey)
            return new Refusal(WrongSecretText, RefusalCode.WrongSecret);
        connection.HasPlainProof = !isStretched;
        Send(connection, ComputeProof(matchedKey, AcceptorLabel, transcript));
        return null;
    }

    /// <summary>Runs the dialer's side. Returns why it failed, or null.</summary>
    public Refusal? Connect(PeerConnection connection, ConnectionPurpose purpose, bool usePrevious)
    {
        if (_keys.Length == 0)
            return null;
        byte[] localNonce = Nonce();
        Send(connection, localNonce);
        if (!TryReadPart(connection, out byte[] peerNonce))
            return ReadRefusal(connection, SecretNotRequested, waits: true);
        bool isStretched = peerNonce.AsSpan().EndsWith(StretchMarker);
        if (!isStretched && !options.LegacyProofPolicy.IsAllowed(purpose))
            return LegacyProofWithheld;
        byte[] key = isStretched ? _keys[usePrevious ? 1 : 0].Stretched : _keys[usePrevious ? 1 : 0].Plain;
        byte[] transcript = [.. localNonce, .. peerNonce, .. connection.ChannelBinding];
        Send(connection, ComputeProof(key, DialerLabel, transcript));
        if (!TryReadPart(connection, out byte[] proof))
            return ReadRefusal(connection, ProofMissing, waits: true);
        connection.HasPlainProof = !isStretched;
        return VerifyProof(proof, key, AcceptorLabel, transcript) ? null : new Refusal(WrongSecretText, RefusalCode.WrongSecret);
    }

    private static byte[] Nonce() => [.. RandomNumberGenerator.GetBytes(PartBytes - StretchMarker.Length), .. StretchMarker];

    private Refusal ReadRefusal(PeerConnection connection, Refusal fallback, bool waits)
    {
        if (!waits && connection.Received.Unread.Length < Frame.HeaderBytes)
            return fallback;
        WireFormat handshake = WireFormat.OfHandshake(options.ClusterId);
        FrameStatus status = FrameReader.Read(connection, handshake, Handshake.BytesMax, out FrameKind kind, out byte[] body);
        return status != FrameStatus.Done || kind != FrameKind.Refusal ? fallback
            : waits ? Refusal.Receive(connection, handshake, body, options.Self, NodeId.None)
            : new Refusal(Refusal.Read(body));
    }

    private static void Send(PeerConnection connection, ReadOnlySpan<byte> part) => connection.Send([.. Magic, .. part]);

    // Returns false if the connection closes or other data arrives. That data is not consumed.
    private static bool TryReadPart(PeerConnection connection, out byte[] part)
    {
        part = [];
        while (true)
        {
            ReadOnlySpan<byte> received = connection.Received.Unread.FirstSpan;
            int prefixLength = Math.Min(received.Length, Magic.Length);
            if (!received[..prefixLength].SequenceEqual(Magic[..prefixLength]))
                return false;
            if (received.Length >= Magic.Length + PartBytes)
            {
                part = received.Slice(Magic.Length, PartBytes).ToArray();
                connection.Received.Consume(Magic.Length + PartBytes);
                return true;
            }
            if (!connection.Receive())
                return false;
        }
    }

    private static bool VerifyProof(byte[] proof, byte[] key, ReadOnlySpan<byte> side, byte[] transcript) =>
        CryptographicOperations.FixedTimeEquals(proof, ComputeProof(key, side, transcript));

    private static byte[] ComputeProof(byte[] key, ReadOnlySpan<byte> side, byte[] transcript) =>
        HMACSHA256.HashData(key, (byte[])[.. side, .. transcript]);
}
