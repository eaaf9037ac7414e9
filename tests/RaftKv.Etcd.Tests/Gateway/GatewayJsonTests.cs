using System.Buffers;
using System.Collections;
using System.IO.Pipelines;
using System.Text;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using RaftKv.Etcd.Gateway;
using RaftKv.Etcd.Wire;
using RaftKv.Etcd.Wire.Concurrency;

namespace RaftKv.Etcd.Tests;

/// <summary>The gateway's JSON is protobuf's JSON mapping, so protobuf's own formatter is the reference.</summary>
public sealed class GatewayJsonTests
{
    private static readonly JsonFormatter WithProtoNames = new(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));

    private static readonly MethodDescriptor[] Methods =
    [
        .. ((ServiceDescriptor[])[.. KV.Descriptor.File.Services, Election.Descriptor, Wire.Concurrency.Lock.Descriptor])
            .SelectMany(service => service.Methods),
    ];

    [Fact]
    public void Every_response_is_written_as_by_protobuf_but_without_spaces()
    {
        Random random = new((int)Seeds.First);
        foreach (MethodDescriptor method in Enumerable.Repeat(Methods, Seeds.QuickRounds(30)).SelectMany(methods => methods))
        {
            IMessage response = Generate(method.OutputType, random);
            string expected = Regex.Replace(WithProtoNames.Format(response), """("(?:[^"\\]|\\.)*")| """, "$1");
            Assert.Equal(expected, Encoding.UTF8.GetString(GatewayJsonFormatter.Format(response).Span));
            Assert.Equal(Encoding.UTF8.GetByteCount(expected), GatewayJsonFormatter.Measure(response));
        }
    }

    [Fact]
    public void Every_request_that_protobuf_writes_is_read_with_either_kind_of_names()
    {
        Random random = new((int)Seeds.First);
        foreach (MethodDescriptor method in Enumerable.Repeat(Methods, Seeds.QuickRounds(30)).SelectMany(methods => methods))
        {
            IMessage request = Generate(method.InputType, random);
            string json = (random.Next(2) == 0 ? WithProtoNames : JsonFormatter.Default).Format(request);
            Assert.Equal(
                request,
                typeof(GatewayJsonParser).GetMethod(nameof(GatewayJsonParser.Parse))!.MakeGenericMethod(request.GetType())
                    .Invoke(null, [InPieces(Encoding.UTF8.GetBytes(json), 16)]));
        }
    }

    [Fact]
    public void A_damaged_request_is_read_or_is_refused_as_an_invalid_argument()
    {
        Random random = new((int)Seeds.First);
        for (int round = 0; round < Seeds.QuickRounds(3000); round++)
        {
            byte[] json = Encoding.UTF8.GetBytes(WithProtoNames.Format(Generate(TxnRequest.Descriptor, random)));
            json[random.Next(json.Length)] = random.Next(2) == 0 ? (byte)random.Next(256) : "\\u\"-=e0{["u8[random.Next(9)];
            Exception? error = Record.Exception(() => GatewayJsonParser.Parse<TxnRequest>(InPieces(json, 16)));
            Assert.True(error is null or RpcException { StatusCode: StatusCode.InvalidArgument }, $"{Encoding.UTF8.GetString(json)}\n{error}");
        }
    }

    [Theory]
    [InlineData("""{"key":"-_8"}""", """{"key":"+/8="}""")]
    [InlineData("""{"key":"\u002B\/8\u003d"}""", """{"key":"+/8="}""")]
    [InlineData("""{"key":"YWJj\r\nZA==\n","range_end":"YR"}""", """{"key":"YWJjZA==","range_end":"YQ=="}""")]
    [InlineData("""{"\u006bey":"","limit":6e1,"revision":"-7.0","keys_only":null}""", """{"limit":"60","revision":"-7"}""")]
    [InlineData("""{"sort_order":2,"sort_target":"3"}""", """{"sort_order":"DESCEND"}""")]
    [InlineData("""{"key":"Y"}""", null)]
    [InlineData("""{"key":"YQ==YQ=="}""", null)]
    [InlineData("""{"key":"Y\u0151=="}""", null)]
    [InlineData("""{"key":7}""", null)]
    [InlineData("""{"key":"YQ==","key":"Yg=="}""", null)]
    [InlineData("""{"limit":1e999}""", null)]
    [InlineData("""{"limit":"9223372036854775808"}""", null)]
    [InlineData("""{"limit":"010"}""", null)]
    [InlineData("""{"limit":[1]}""", null)]
    [InlineData("""{"keys_only":"true"}""", null)]
    [InlineData("[]", null)]
    public void A_value_is_read_in_each_of_its_spellings_and_an_invalid_one_is_refused(string json, string? meaning)
    {
        RangeRequest Parse() => GatewayJsonParser.Parse<RangeRequest>(new(Encoding.UTF8.GetBytes(json)));
        if (meaning is null)
            Assert.StartsWith("malformed JSON", Assert.Throws<RpcException>(Parse).Status.Detail, StringComparison.Ordinal);
        else
            Assert.Equal(RangeRequest.Parser.ParseJson(meaning), Parse());
    }

    [Theory]
    [InlineData("""{"success":[{"request_put":{},"request_range":{}}]}""")]
    [InlineData("""{"success":[null]}""")]
    [InlineData("""{"success":{}}""")]
    public void An_operation_is_one_request_in_a_list(string json) =>
        Assert.Throws<RpcException>(() => GatewayJsonParser.Parse<TxnRequest>(new(Encoding.UTF8.GetBytes(json))));

    [Fact]
    public void A_transaction_with_too_many_empty_operations_is_rejected_before_it_is_parsed()
    {
        byte[] json = Encoding.ASCII.GetBytes($$"""{"success":[{{string.Join(',', Enumerable.Repeat("{}", 600_000))}}]}""");
        long before = GC.GetAllocatedBytesForCurrentThread();
        RpcException refusal = Assert.Throws<RpcException>(() => GatewayJsonParser.Parse<TxnRequest>(new(json)));
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, json.Length);
        Assert.Equal("etcdserver: too many operations in txn request", refusal.Status.Detail);
    }

    [Theory, InlineData("+"), InlineData("-"), InlineData(@"\u002B")]
    public void A_large_value_is_copied_once_when_it_is_read_and_once_when_it_is_written(string plus)
    {
        const int SlackBytes = 64 * 1024;
        PutRequest put = new() { Value = ByteString.CopyFrom(Incompressible.Bytes(1 << 20)) };
        ReadOnlySequence<byte> json = InPieces(
            Encoding.ASCII.GetBytes($$"""{"value":"{{put.Value.ToBase64().Replace("+", plus, StringComparison.Ordinal)}}"}"""), 16 * 1024);
        Assert.Equal(put, GatewayJsonParser.Parse<PutRequest>(new(GatewayJsonFormatter.Format(put))));

        long before = GC.GetAllocatedBytesForCurrentThread();
        PutRequest parsed = GatewayJsonParser.Parse<PutRequest>(json);
        int writtenBytes = GatewayJsonFormatter.Format(parsed).Length;

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, json.Length + writtenBytes + SlackBytes);
        Assert.Equal(put, parsed);
    }

    // A connection's buffer has several segments.
    private static ReadOnlySequence<byte> InPieces(byte[] bytes, int pieceBytes)
    {
        Pipe pipe = new(new PipeOptions(pauseWriterThreshold: 0, minimumSegmentSize: pieceBytes));
        foreach (byte[] piece in bytes.Chunk(pieceBytes))
            pipe.Writer.Write(piece);
        pipe.Writer.Complete();
        Assert.True(pipe.Reader.TryRead(out ReadResult all));
        return all.Buffer;
    }

    private static IMessage Generate(MessageDescriptor type, Random random, int depth = 0)
    {
        IMessage message = type.Parser.ParseFrom(ByteString.Empty);
        foreach (FieldDescriptor field in type.Fields.InFieldNumberOrder().Where(_ => depth < 6 && random.Next(3) > 0))
        {
            if (!field.IsRepeated)
                field.Accessor.SetValue(message, GenerateValue(field, random, depth));
            for (int count = field.IsRepeated ? random.Next(3) : 0; count > 0; count--)
                ((IList)field.Accessor.GetValue(message)).Add(GenerateValue(field, random, depth));
        }
        return message;
    }

    private static object GenerateValue(FieldDescriptor field, Random random, int depth)
    {
        long number = random.GetItems([0, 1, -1, long.MinValue, long.MaxValue, random.NextInt64()], 1)[0];
        return field.FieldType switch
        {
            FieldType.Message => Generate(field.MessageType, random, depth + 1),
            FieldType.Bytes => ByteString.CopyFrom(random.GetItems<byte>([0, 0x61, 0xFB, 0xFF], random.Next(40))),
            FieldType.String => string.Concat(random.GetItems(["a", " ", "\"", "\\", "<", "\n", "ö", "\u2028", "😀"], random.Next(6))),
            FieldType.Enum => random.Next(6),
            FieldType.Bool => number > 0,
            FieldType.UInt32 => (uint)number,
            FieldType.UInt64 => (ulong)number,
            _ => (object)number,
        };
    }
}
