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
internal sealed class SharedSecretHandshake(TcpTransportOptions options)
{
    private const string WrongSecretText = "it has another shared secret";
    private const int NonceOrProofBytes = 32;

    private static readonly HandshakeRefusal ProofMissing = new("it did not show that it knows the shared secret", RefusalCode.SecretMissing);
    private static readonly HandshakeRefusal SecretNotRequested = new("it does not ask for the shared secret", RefusalCode.SecretMissing);

    private static readonly HandshakeRefusal LegacyProofWithheld = new(
        "it claims to run an earlier release, and gets that release's weaker proof of the shared secret only after such a member has connected to "
        + "this one", RefusalCode.ProofWithheld);

    // The current secret comes first.
    private readonly SharedSecretKeys[] _keys = options.SharedSecret is null
        ? []
        : [.. new[] { options.SharedSecret, options.PreviousSharedSecret }.OfType<string>().Select(static secret => new SharedSecretKeys(secret))];

    public bool HasPreviousSecret => _keys.Length > 1;

    private static ReadOnlySpan<byte> Magic => "RKS1"u8;

    private static ReadOnlySpan<byte> Pbkdf2Marker => "pbkdf2v1"u8;

    private static ReadOnlySpan<byte> DialerLabel => "raftkv connects"u8;

    private static ReadOnlySpan<byte> AcceptorLabel => "raftkv accepts"u8;

    /// <summary>Derives the key ahead of time, so that this does not count against a connection's deadline.</summary>
    public void PrecomputeKey(bool usePreviousSecret) => _ = _keys.ElementAtOrDefault(usePreviousSecret ? 1 : 0)?.DerivedKey;

    /// <summary>Runs the acceptor's side. Returns the reason to reject the dialer, or null.</summary>
    public HandshakeRefusal? Accept(PeerConnection connection)
    {
        if (_keys.Length == 0)
            return null;
        if (!TryReadNonceOrProof(connection, out byte[] peerNonce))
            return ReadRefusal(connection, ProofMissing, shouldWait: false);
        byte[] localNonce = CreateNonce();
        Send(connection, localNonce);
        byte[] transcript = [.. peerNonce, .. localNonce, .. connection.ChannelBinding];
        bool usesPbkdf2 = peerNonce.AsSpan().EndsWith(Pbkdf2Marker);
        IEnumerable<byte[]> keys = _keys.SelectMany(key => usesPbkdf2 ? [key.DerivedKey] : SecretLineEndingVariants.Of(key.RawKey));
        if (!TryReadNonceOrProof(connection, out byte[] proof))
            return ProofMissing;
        if (keys.FirstOrDefault(key => VerifyProof(proof, key, DialerLabel, transcript)) is not { } matchedKey)
            return new HandshakeRefusal(WrongSecretText, RefusalCode.WrongSecret);
        connection.UsedLegacySecretProof = !usesPbkdf2;
        Send(connection, ComputeProof(matchedKey, AcceptorLabel, transcript));
        return null;
    }

    /// <summary>Runs the dialer's side. Returns why it failed, or null.</summary>
    public HandshakeRefusal? Connect(PeerConnection connection, ConnectionPurpose purpose, bool usePreviousSecret)
    {
        if (_keys.Length == 0)
            return null;
        byte[] localNonce = CreateNonce();
        Send(connection, localNonce);
        if (!TryReadNonceOrProof(connection, out byte[] peerNonce))
            return ReadRefusal(connection, SecretNotRequested, shouldWait: true);
        bool usesPbkdf2 = peerNonce.AsSpan().EndsWith(Pbkdf2Marker);
        if (!usesPbkdf2 && !options.LegacyAuthentication.IsAllowed(purpose))
            return LegacyProofWithheld;
        byte[] key = usesPbkdf2 ? _keys[usePreviousSecret ? 1 : 0].DerivedKey : _keys[usePreviousSecret ? 1 : 0].RawKey;
        byte[] transcript = [.. localNonce, .. peerNonce, .. connection.ChannelBinding];
        Send(connection, ComputeProof(key, DialerLabel, transcript));
        if (!TryReadNonceOrProof(connection, out byte[] proof))
            return ReadRefusal(connection, ProofMissing, shouldWait: true);
        connection.UsedLegacySecretProof = !usesPbkdf2;
        return VerifyProof(proof, key, AcceptorLabel, transcript) ? null : new HandshakeRefusal(WrongSecretText, RefusalCode.WrongSecret);
    }

    private static byte[] CreateNonce() => [.. RandomNumberGenerator.GetBytes(NonceOrProofBytes - Pbkdf2Marker.Length), .. Pbkdf2Marker];

    private HandshakeRefusal ReadRefusal(PeerConnection connection, HandshakeRefusal fallback, bool shouldWait)
    {
        if (!shouldWait && connection.ReceiveBuffer.UnreadBytes.Length < Frame.HeaderBytes)
            return fallback;
        WireFormat handshakeFormat = WireFormat.ForHandshake(options.ClusterId);
        FrameStatus status = FrameReader.Read(connection, handshakeFormat, HandshakeRequest.BytesMax, out FrameKind kind, out byte[] body);
        return status != FrameStatus.Done || kind != FrameKind.Refusal ? fallback
            : shouldWait ? HandshakeRefusal.Receive(connection, handshakeFormat, body, options.Self, NodeId.None)
            : new HandshakeRefusal(HandshakeRefusal.DecodeText(body));
    }

    private static void Send(PeerConnection connection, ReadOnlySpan<byte> nonceOrProof) => connection.Send([.. Magic, .. nonceOrProof]);

    // Returns false if the connection closes or other data arrives. That data is not consumed.
    private static bool TryReadNonceOrProof(PeerConnection connection, out byte[] nonceOrProof)
    {
        nonceOrProof = [];
        while (true)
        {
            ReadOnlySpan<byte> unreadBytes = connection.ReceiveBuffer.UnreadBytes.FirstSpan;
            int prefixLength = Math.Min(unreadBytes.Length, Magic.Length);
            if (!unreadBytes[..prefixLength].SequenceEqual(Magic[..prefixLength]))
                return false;
            if (unreadBytes.Length >= Magic.Length + NonceOrProofBytes)
            {
                nonceOrProof = unreadBytes.Slice(Magic.Length, NonceOrProofBytes).ToArray();
                connection.ReceiveBuffer.Consume(Magic.Length + NonceOrProofBytes);
                return true;
            }
            if (!connection.Receive())
                return false;
        }
    }

    private static bool VerifyProof(byte[] proof, byte[] key, ReadOnlySpan<byte> roleLabel, byte[] transcript) =>
        CryptographicOperations.FixedTimeEquals(proof, ComputeProof(key, roleLabel, transcript));

    private static byte[] ComputeProof(byte[] key, ReadOnlySpan<byte> roleLabel, byte[] transcript) =>
        HMACSHA256.HashData(key, (byte[])[.. roleLabel, .. transcript]);
}
