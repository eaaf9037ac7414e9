using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Text;
using Microsoft.AspNetCore.Connections;

namespace RaftKv.Etcd.Listening;

/// <summary>Tells a client why its certificate was rejected. The connection never reaches Kestrel's HTTP handler.</summary>
/// <remarks>
/// .NET validates a certificate after the handshake, and sends no TLS alert on Linux. So the reason is sent as the response to the client's first
/// request. A gRPC client that first waits for the server's SETTINGS frame gets no response, because it would then consider this member healthy, and
/// send it calls that other members could serve.
/// </remarks>
internal sealed class CertificateRejectionResponder
{
    private const int RequestBytesMax = 16 * 1024;
    private const int FrameHeaderBytes = 9;
    private const byte DataFrameType = 0;
    private const byte HeadersFrameType = 1;
    private const byte SettingsFrameType = 4;
    private const byte GoAwayFrameType = 7;
    private const byte EndStreamFlag = 1;
    private const byte EndHeadersFlag = 4;

    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Why the connection is rejected, or null if it is accepted.</summary>
    public string? RejectionReason { get; set; }

    private static ReadOnlySpan<byte> Http2Preface => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8;

    /// <summary>The connection middleware. Install it directly after TLS.</summary>
    public static ConnectionDelegate CreateMiddleware(ConnectionDelegate next) => connection =>
        connection.Features.Get<CertificateRejectionResponder>()?.RejectionReason is { } reason
            ? SendRejectionAsync(connection.Transport, reason)
            : next(connection);

    private static async Task SendRejectionAsync(IDuplexPipe client, string reason)
    {
        using CancellationTokenSource timeout = new(DrainTimeout, TimeProvider.System);
        try
        {
            bool hasResponded = false;
            // Drain the input. Closing a socket with unread bytes resets the connection, which discards the response.
            while (true)
            {
                ReadResult readResult = await client.Input.ReadAsync(timeout.Token).ConfigureAwait(false);
                if (!hasResponded && BuildResponse(readResult.Buffer.ToArray(), $"tls: the server refuses this client: {reason}") is { } response)
                {
                    await client.Output.WriteAsync(response, timeout.Token).ConfigureAwait(false);
                    hasResponded = true;
                }
                bool isLastRead = readResult.IsCompleted || (!hasResponded && readResult.Buffer.Length > RequestBytesMax);
                client.Input.AdvanceTo(hasResponded ? readResult.Buffer.End : readResult.Buffer.Start, readResult.Buffer.End);
                if (isLastRead)
                    return;
            }
        }
        catch (Exception e) when (e is OperationCanceledException or IOException)
        {
            // The client sent no request, or has disconnected. The reason is already in the log.
        }
    }

    // Returns null until a request has started.
    private static byte[]? BuildResponse(ReadOnlySpan<byte> request, string text)
    {
        byte[] body = Encoding.UTF8.GetBytes($"{text}\n");
        if (Http2Preface.StartsWith(request))
            return null;
        if (!request.StartsWith(Http2Preface))
        {
            string head = $"HTTP/1.1 403 Forbidden\r\nContent-Type: text/plain\r\nContent-Length: {body.Length}\r\nConnection: close\r\n\r\n";
            return [.. Encoding.ASCII.GetBytes(head), .. body];
        }
        for (ReadOnlySpan<byte> frames = request[Http2Preface.Length..]; frames.Length >= FrameHeaderBytes;)
        {
            if (frames[3] == HeadersFrameType)
                return BuildHttp2Response(frames[5..FrameHeaderBytes], text, body);
            int length = (int)(BinaryPrimitives.ReadUInt32BigEndian(frames) >> 8);
            frames = frames[Math.Min(frames.Length, FrameHeaderBytes + length)..];
        }
        return null;
    }

    // See RFC 9113. The GOAWAY frame tells the client that its later requests were not processed.
    private static byte[] BuildHttp2Response(ReadOnlySpan<byte> streamId, string text, byte[] body)
    {
        ReadOnlySpan<byte> connectionStreamId = [0, 0, 0, 0];
        ReadOnlySpan<byte> noErrorCode = [0, 0, 0, 0];
        byte[] fields =
        [
            .. EncodeHeaderField(":status", "403"), .. EncodeHeaderField("content-type", "text/plain"),
            .. EncodeHeaderField("grpc-status", $"{(int)Grpc.Core.StatusCode.Unauthenticated}"),
            .. EncodeHeaderField("grpc-message", Uri.EscapeDataString(text)),
        ];
        return
        [
            .. EncodeFrame(SettingsFrameType, 0, connectionStreamId, []), .. EncodeFrame(HeadersFrameType, EndHeadersFlag, streamId, fields),
            .. EncodeFrame(DataFrameType, EndStreamFlag, streamId, body),
            .. EncodeFrame(GoAwayFrameType, 0, connectionStreamId, [.. streamId, .. noErrorCode]),
        ];
    }

    private static byte[] EncodeFrame(byte frameType, byte flags, ReadOnlySpan<byte> streamId, ReadOnlySpan<byte> payload) =>
        [(byte)(payload.Length >> 16), (byte)(payload.Length >> 8), (byte)payload.Length, frameType, flags, .. streamId, .. payload];

    // A literal header field without indexing (RFC 7541, 6.2.2).
    private static byte[] EncodeHeaderField(string name, string value) => [0, .. EncodeHpackString(name), .. EncodeHpackString(value)];

    private static byte[] EncodeHpackString(string text)
    {
        const int PrefixMax = 127;
        List<byte> bytes = [(byte)Math.Min(text.Length, PrefixMax)];
        for (int remainingLength = text.Length - PrefixMax; remainingLength >= 0; remainingLength = remainingLength > PrefixMax
            ? remainingLength >> 7
            : -1)
            bytes.Add((byte)(remainingLength > PrefixMax ? remainingLength | 128 : remainingLength));
        return [.. bytes, .. Encoding.ASCII.GetBytes(text)];
    }
}
