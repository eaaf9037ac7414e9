using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Diagnostics;
using System.IO.Pipelines;
using System.Net.Sockets;
using System.Text;
using System.Threading.Channels;
using Etcdserverpb;
using Google.Protobuf;

namespace RaftKv.Load.Driving;

/// <summary>Puts of under 64 KB over one connection of HTTP/2, for little more than the cost of their bytes.</summary>
/// <remarks>
/// For overloads. With gRPC's client three times a cluster's capacity takes much of the processors that its members share with the load. It asks
/// for no header table, and Kestrel does not use Huffman's code, so the status of an answer can be read as text.
/// </remarks>
internal sealed class PutConnection : IDisposable
{
    /// <summary>The outcome of a put that was applied.</summary>
    public const string Applied = "applied";

    /// <summary>The outcome of a put that has not happened, and may be tried again.</summary>
    public const string Refused = "etcdserver: too many requests";

    /// <summary>The outcome of a put that waited here for the whole timeout, so the member never saw it.</summary>
    public const string NotSent = "not sent";

    private const int FrameHeaderBytes = 9;
    private const int FrameBytesMax = 16 * 1024;
    private const int FirstWindowBytes = 65_535;
    private const int SendBytes = 256 * 1024;
    private const byte EndStream = 1, Acknowledges = 1, EndHeaders = 4;

    private readonly NetworkStream _stream;
    private readonly byte[] _headers;
    private readonly Channel<Call?> _unsent = Channel.CreateUnbounded<Call?>(new UnboundedChannelOptions { SingleReader = true });
    private readonly ConcurrentDictionary<int, Call> _sent = new();
    private readonly ArrayBufferWriter<byte> _output = new(2 * SendBytes);
    private readonly byte[] _message = new byte[FirstWindowBytes];
    private readonly Task _running;
    private readonly TimeSpan _timeout;
    private long _window = FirstWindowBytes;
    private bool _owesAcknowledgement;

    /// <param name="address">Where the member is, without TLS.</param>
    /// <param name="timeout">The deadline that the member is told with each put.</param>
    public PutConnection(string address, TimeSpan timeout)
    {
        _timeout = timeout;
        Uri member = new(address);
        Socket socket = new(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        socket.Connect(member.Host, member.Port);
        _stream = new NetworkStream(socket, ownsSocket: true);
        _headers =
        [
            .. Header(":method", "POST"), .. Header(":scheme", "http"), .. Header(":path", "/etcdserverpb.KV/Put"),
            .. Header(":authority", member.Authority), .. Header("content-type", "application/grpc"), .. Header("te", "trailers"),
            .. Header("grpc-timeout", $"{(int)timeout.TotalMilliseconds}m"),
        ];
        _output.Write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8);
        // A header table of no bytes, and a window that answers never use up.
        Write(Frame.Settings, 0, 0, [0, 1, 0, 0, 0, 0]);
        Write(Frame.WindowUpdate, 0, 0, [0x7F, 0, 0, 0]);
        _running = Task.WhenAny(SendAsync(), ReceiveAsync()).Unwrap();
    }

    private enum Frame : byte
    {
        Data = 0,
        Headers = 1,
        Reset = 3,
        Settings = 4,
        WindowUpdate = 8,
    }

    /// <summary>Sends a put. Its deadline starts when it is sent, as it does for the member.</summary>
    /// <returns>The outcome, such as <see cref="Applied"/>, and how long the put waited before and after it was sent.</returns>
    public async Task<(string Outcome, TimeSpan InGenerator, TimeSpan InServer)> PutAsync(PutRequest request)
    {
        if (_running.IsCompleted)
            return (Ended(), TimeSpan.Zero, TimeSpan.Zero);
        long start = Stopwatch.GetTimestamp();
        Call call = new(request);
        _unsent.Writer.TryWrite(call);
        await WaitAsync(_timeout);
        if (call.TryDequeue())
            return (_running.IsCompleted ? Ended() : NotSent, Stopwatch.GetElapsedTime(start), TimeSpan.Zero);
        if (_timeout - Stopwatch.GetElapsedTime(call.DequeuedAt) is { Ticks: > 0 } left)
            await WaitAsync(left);
        string outcome = call.Task.IsCompleted ? await call.Task : "past the deadline";
        return (outcome, Stopwatch.GetElapsedTime(start, call.DequeuedAt), Stopwatch.GetElapsedTime(call.DequeuedAt));

        string Ended() => $"the connection has ended: {_running.Exception?.InnerException?.Message}";

        async Task WaitAsync(TimeSpan limit) => await ((Task)call.Task).WaitAsync(limit).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public void Dispose()
    {
        _unsent.Writer.Complete();
        _stream.Dispose();
    }

    private static byte[] Header(string name, string value) =>
        [0, (byte)name.Length, .. Encoding.ASCII.GetBytes(name), (byte)value.Length, .. Encoding.ASCII.GetBytes(value)];

    // Null in the queue only wakes it.
    private async Task SendAsync()
    {
        Queue<Call> waiting = [];
        int nextId = 1;
        do
        {
            while (_unsent.Reader.TryRead(out Call? call))
            {
                if (call is not null)
                    waiting.Enqueue(call);
            }
            if (Interlocked.Exchange(ref _owesAcknowledgement, false))
                Write(Frame.Settings, Acknowledges, 0, []);
            for (; _output.WrittenCount < SendBytes && waiting.TryPeek(out Call? next) && TryWrite(next, nextId); nextId += 2)
                waiting.Dequeue();
            if (_output.WrittenCount >= SendBytes)
                _unsent.Writer.TryWrite(null);
            if (_output.WrittenCount > 0)
                await _stream.WriteAsync(_output.WrittenMemory);
            _output.ResetWrittenCount();
        }
        while (await _unsent.Reader.WaitToReadAsync());
    }

    private bool TryWrite(Call call, int id)
    {
        Span<byte> message = _message.AsSpan(0, 5 + call.Request.CalculateSize());
        if (Volatile.Read(ref _window) < message.Length)
            return false;
        // Its caller has given up.
        if (!call.TryDequeue())
            return true;
        Interlocked.Add(ref _window, -message.Length);
        _sent[id] = call;
        BinaryPrimitives.WriteInt32BigEndian(message[1..], message.Length - 5);
        call.Request.WriteTo(message[5..]);
        Write(Frame.Headers, EndHeaders, id, _headers);
        for (; message.Length > FrameBytesMax; message = message[FrameBytesMax..])
            Write(Frame.Data, 0, id, message[..FrameBytesMax]);
        Write(Frame.Data, EndStream, id, message);
        return true;
    }

    private void Write(Frame kind, byte flags, int id, ReadOnlySpan<byte> payload)
    {
        Span<byte> header = _output.GetSpan(FrameHeaderBytes);
        BinaryPrimitives.WriteInt32BigEndian(header, payload.Length << 8 | (byte)kind);
        header[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(header[5..], id);
        _output.Advance(FrameHeaderBytes);
        _output.Write(payload);
    }

    private async Task ReceiveAsync()
    {
        PipeReader input = PipeReader.Create(_stream, new StreamPipeReaderOptions(bufferSize: SendBytes));
        byte[] frame = new byte[FrameHeaderBytes + FrameBytesMax];
        for (ReadResult read; !(read = await input.ReadAsync()).IsCompleted;)
        {
            ReadOnlySequence<byte> rest = read.Buffer;
            while (rest.Length >= FrameHeaderBytes)
            {
                rest.Slice(0, FrameHeaderBytes).CopyTo(frame);
                int length = FrameHeaderBytes + (BinaryPrimitives.ReadInt32BigEndian(frame) >> 8);
                if (rest.Length < length)
                    break;
                rest.Slice(0, length).CopyTo(frame);
                Take((Frame)frame[3], frame[4], BinaryPrimitives.ReadInt32BigEndian(frame.AsSpan(5)), frame.AsSpan(FrameHeaderBytes..length));
                rest = rest.Slice(length);
            }
            input.AdvanceTo(rest.Start, rest.End);
        }
    }

    private void Take(Frame kind, byte flags, int id, ReadOnlySpan<byte> payload)
    {
        switch (kind)
        {
            case Frame.Settings when flags != Acknowledges:
                Volatile.Write(ref _owesAcknowledgement, true);
                _unsent.Writer.TryWrite(null);
                break;
            case Frame.WindowUpdate when id == 0:
                Interlocked.Add(ref _window, BinaryPrimitives.ReadInt32BigEndian(payload));
                _unsent.Writer.TryWrite(null);
                break;
            case Frame.Reset or Frame.Headers when (kind == Frame.Reset || (flags & EndStream) != 0) && _sent.TryRemove(id, out Call? call):
                call.SetResult(kind == Frame.Reset ? "reset" : Outcome(payload));
                break;
        }
    }

    private static string Outcome(ReadOnlySpan<byte> trailers)
    {
        if (trailers.IndexOf("grpc-status\u00010"u8) >= 0)
            return Applied;
        int at = trailers.IndexOf("grpc-message"u8) + "grpc-message".Length;
        return at < "grpc-message".Length ? "no status" : Encoding.ASCII.GetString(trailers.Slice(at + 1, trailers[at]));
    }

    private sealed class Call(PutRequest request) : TaskCompletionSource<string>
    {
        private long _dequeuedAt;

        public PutRequest Request => request;

        public long DequeuedAt => Volatile.Read(ref _dequeuedAt);

        /// <summary>Succeeds once: for the sender, or for a caller that gives up first.</summary>
        public bool TryDequeue() => Interlocked.CompareExchange(ref _dequeuedAt, Stopwatch.GetTimestamp(), 0) == 0;
    }
}
