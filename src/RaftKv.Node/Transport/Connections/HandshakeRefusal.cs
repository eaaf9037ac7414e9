using System.Net.Sockets;
using System.Text;

namespace RaftKv.Node.Transport;

/// <summary>Why a connection was not established: a text for people, and a code for decisions.</summary>
/// <param name="Text">The reason, for the log.</param>
/// <param name="Code">Its kind.</param>
/// <remarks>The code travels in a frame of its own after the text.</remarks>
internal sealed record HandshakeRefusal(string Text, HandshakeRefusalCode Code = HandshakeRefusalCode.Other)
{
    /// <summary>The prefix of a reason that the peer sent.</summary>
    public const string PeerRefusalTextPrefix = "it refused us: ";

    /// <summary>The refusal of a member that is too old. Both sides log the same text.</summary>
    public static HandshakeRefusal UnsupportedRelease { get; } = new(
        "one side runs RaftKv 0.9 or earlier, and the other 0.11 or later. Run 0.10 on all members before you upgrade any of them further",
        HandshakeRefusalCode.UnsupportedRelease);

    /// <summary>Whether the other side sent it.</summary>
    public bool WasSentByPeer { get; private init; }

    /// <summary>Whether the other side's system refused the connection, as it does when no process listens.</summary>
    public bool IsPortClosed { get; init; }

    /// <summary>The text without <see cref="PeerRefusalTextPrefix"/>.</summary>
    public string TextWithoutPrefix => WasSentByPeer ? Text[PeerRefusalTextPrefix.Length..] : Text;

    /// <summary>Whether the two sides are protected in different ways, where the code does not say so.</summary>
    public bool IsProtectionMismatch { get; init; }

    /// <summary>The text, followed by what to do if the two sides differ in their protection.</summary>
    public string TextWithAdvice => IsProtectionMismatch || Code is HandshakeRefusalCode.TlsRequired or HandshakeRefusalCode.WrongSecret
        or HandshakeRefusalCode.SecretMissing or HandshakeRefusalCode.CredentialsUnexpected or HandshakeRefusalCode.CertificateMissing
        ? $"{Text}. If it is a member, the two are not protected in the same way. Give all members the same SharedSecret, or certificates"
        : Text;

    /// <summary>Creates the refusal for a frame that could not be read.</summary>
    public static HandshakeRefusal Of(FrameReadStatus status) => new(FrameReader.DescribeFailure(status), status switch
    {
        FrameReadStatus.WrongCluster => HandshakeRefusalCode.WrongCluster,
        FrameReadStatus.Malformed => HandshakeRefusalCode.Malformed,
        _ => HandshakeRefusalCode.Other,
    });

    /// <summary>Creates a refusal without a code, or returns null if the reason is null.</summary>
    public static HandshakeRefusal? Of(string? reason) => reason is null ? null : new HandshakeRefusal(reason);

    /// <summary>
    /// Sends a refusal, if the peer is still connected. The caller then calls <see cref="PeerConnection.LingerBeforeClose"/> and closes the
    /// connection.
    /// </summary>
    public static void Send(PeerConnection connection, WireFormat format, string reason, HandshakeRefusalCode? code = null)
    {
        OutgoingFrameBuffer frames = new(format);
        byte[] text = Encoding.UTF8.GetBytes(reason);
        frames.AddFrame(FrameKind.Refusal, text.AsSpan(0, Math.Min(text.Length, HandshakeRequest.BodyBytesMax)));
        if (code is { } refusalCode)
            frames.AddFrame(FrameKind.RefusalCode, [(byte)refusalCode]);
        try
        {
            connection.Send(frames.WrittenMemory.Span);
            connection.HasSentRefusal = true;
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            // The peer has gone. The log should show the reason for the refusal, not this error.
        }
    }

    /// <summary>Decodes a refusal's text for the log. Control characters are replaced, so that an untrusted peer cannot forge log lines.</summary>
    public static string DecodeText(byte[] body) =>
        PeerRefusalTextPrefix + string.Concat(Encoding.UTF8.GetString(body).Select(character => char.IsControl(character) ? ' ' : character));

    /// <summary>Reads the rest of a handshake's refusal, whose first frame has arrived.</summary>
    public static HandshakeRefusal Receive(PeerConnection connection, WireFormat format, byte[] body) =>
        new(DecodeText(body), ReadCode(connection, format) ?? HandshakeRefusalCode.Other) { WasSentByPeer = true };

    private static HandshakeRefusalCode? ReadCode(PeerConnection connection, WireFormat format)
    {
        try
        {
            FrameReadStatus status = FrameReader.Read(connection, format, HandshakeRequest.BodyBytesMax, out FrameKind kind, out byte[] body);
            return (status, kind) == (FrameReadStatus.Done, FrameKind.RefusalCode) && body is [var code, ..] ? (HandshakeRefusalCode)code : null;
        }
        catch (Exception e) when (e is IOException or SocketException or ObjectDisposedException)
        {
            // The connection broke after the text, which is still the best reason to report.
            return null;
        }
    }
}
