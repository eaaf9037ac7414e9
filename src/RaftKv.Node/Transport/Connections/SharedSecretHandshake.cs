using System.Security.Cryptography;

namespace RaftKv.Node.Transport;

/// <summary>
/// Before anything else is read, both sides prove that they know the cluster's secret without sending it. Does nothing if the transport has no
/// secret. The encoding is in docs/internals/wire.md.
/// </summary>
/// <remarks>
/// The dialer proves first, so an unauthenticated dialer gets nothing to test guesses against. Each proof covers both nonces and names its own side,
/// so it cannot be reflected or replayed. A nonce without the marker asks for a proof with the unstretched secret, and is refused.
/// </remarks>
internal sealed class SharedSecretHandshake(TcpTransportOptions options)
{
    private const string WrongSecretText = "it has another shared secret";
    private const int NonceOrProofBytes = 32;

    private static readonly HandshakeRefusal ProofMissingRefusal = new(
        "it did not show that it knows the shared secret", HandshakeRefusalCode.SecretMissing);
    private static readonly HandshakeRefusal SecretNotRequestedRefusal = new(
        "it does not ask for the shared secret", HandshakeRefusalCode.SecretMissing);

    // The current secret comes first.
    private readonly SharedSecretKeys[] _currentAndPreviousKeys = options.SharedSecret is null
        ? []
        : [.. new[] { options.SharedSecret, options.PreviousSharedSecret }.OfType<string>().Select(static secret => new SharedSecretKeys(secret))];

    public bool HasPreviousSecret => _currentAndPreviousKeys.Length > 1;

    public static ReadOnlySpan<byte> Magic => "RKS1"u8;

    private static ReadOnlySpan<byte> Pbkdf2Marker => "pbkdf2v1"u8;

    private static ReadOnlySpan<byte> DialerProofLabel => "raftkv connects"u8;

    private static ReadOnlySpan<byte> AcceptorProofLabel => "raftkv accepts"u8;

    /// <summary>Derives the key ahead of time, so that this does not count against a connection's deadline.</summary>
    public void PrecomputeKey(bool usePreviousSecret) => _ = _currentAndPreviousKeys.ElementAtOrDefault(usePreviousSecret ? 1 : 0)?.DerivedKey;

    /// <summary>Runs the acceptor's side. Returns the reason to reject the dialer, or null.</summary>
    public HandshakeRefusal? AuthenticateAsAcceptor(PeerConnection connection)
    {
        if (_currentAndPreviousKeys.Length == 0)
            return null;
        if (!TryReadNonceOrProof(connection, out byte[] peerNonce))
            return ReadRefusal(connection, ProofMissingRefusal, waitsForFrame: false);
        if (!peerNonce.AsSpan().EndsWith(Pbkdf2Marker))
            return HandshakeRefusal.UnsupportedRelease;
        byte[] localNonce = CreateNonce();
        SendNonceOrProof(connection, localNonce);
        byte[] transcript = [.. peerNonce, .. localNonce, .. connection.ChannelBinding];
        IEnumerable<byte[]> acceptedKeys = _currentAndPreviousKeys.Select(static key => key.DerivedKey);
        if (!TryReadNonceOrProof(connection, out byte[] peerProof))
            return ProofMissingRefusal;
        if (acceptedKeys.FirstOrDefault(key => VerifyProof(peerProof, key, DialerProofLabel, transcript)) is not { } matchedKey)
            return new HandshakeRefusal(WrongSecretText, HandshakeRefusalCode.WrongSecret);
        SendNonceOrProof(connection, ComputeProof(matchedKey, AcceptorProofLabel, transcript));
        return null;
    }

    /// <summary>Runs the dialer's side. Returns why it failed, or null.</summary>
    public HandshakeRefusal? AuthenticateAsDialer(PeerConnection connection, bool usePreviousSecret)
    {
        if (_currentAndPreviousKeys.Length == 0)
            return null;
        byte[] localNonce = CreateNonce();
        SendNonceOrProof(connection, localNonce);
        if (!TryReadNonceOrProof(connection, out byte[] peerNonce))
            return ReadRefusal(connection, SecretNotRequestedRefusal, waitsForFrame: true);
        if (!peerNonce.AsSpan().EndsWith(Pbkdf2Marker))
            return HandshakeRefusal.UnsupportedRelease with { Code = HandshakeRefusalCode.ProofWithheld };
        byte[] key = _currentAndPreviousKeys[usePreviousSecret ? 1 : 0].DerivedKey;
        byte[] transcript = [.. localNonce, .. peerNonce, .. connection.ChannelBinding];
        SendNonceOrProof(connection, ComputeProof(key, DialerProofLabel, transcript));
        if (!TryReadNonceOrProof(connection, out byte[] peerProof))
            return ReadRefusal(connection, ProofMissingRefusal, waitsForFrame: true);
        return VerifyProof(peerProof, key, AcceptorProofLabel, transcript)
            ? null
            : new HandshakeRefusal(WrongSecretText, HandshakeRefusalCode.WrongSecret);
    }

    private static byte[] CreateNonce() => [.. RandomNumberGenerator.GetBytes(NonceOrProofBytes - Pbkdf2Marker.Length), .. Pbkdf2Marker];

    private HandshakeRefusal ReadRefusal(PeerConnection connection, HandshakeRefusal fallback, bool waitsForFrame)
    {
        if (!waitsForFrame && connection.ReceiveBuffer.UnreadBytes.Length < PeerFrameCodec.HeaderBytes)
            return fallback;
        WireFormat handshakeFormat = WireFormat.ForHandshake(options.ClusterId);
        FrameReadStatus status = FrameReader.Read(connection, handshakeFormat, HandshakeRequest.BodyBytesMax, out FrameKind kind, out byte[] body);
        return status != FrameReadStatus.Done || kind != FrameKind.Refusal ? fallback
            : waitsForFrame ? HandshakeRefusal.Receive(connection, handshakeFormat, body)
            : new HandshakeRefusal(HandshakeRefusal.DecodeText(body), fallback.Code);
    }

    private static void SendNonceOrProof(PeerConnection connection, ReadOnlySpan<byte> nonceOrProof) => connection.Send([.. Magic, .. nonceOrProof]);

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
            if (!connection.TryReceiveMoreBytes())
                return false;
        }
    }

    private static bool VerifyProof(byte[] peerProof, byte[] key, ReadOnlySpan<byte> roleLabel, byte[] transcript) =>
        CryptographicOperations.FixedTimeEquals(peerProof, ComputeProof(key, roleLabel, transcript));

    private static byte[] ComputeProof(byte[] key, ReadOnlySpan<byte> roleLabel, byte[] transcript) =>
        HMACSHA256.HashData(key, (byte[])[.. roleLabel, .. transcript]);
}
