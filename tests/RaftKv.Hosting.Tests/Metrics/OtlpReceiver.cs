using System.Net;
using System.Runtime.InteropServices;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Metrics;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests.Metrics;

/// <summary>Exports the metrics of the process with the OpenTelemetry SDK, and receives them on loopback.</summary>
internal sealed class OtlpReceiver : IAsyncDisposable
{
    private readonly WebApplication _server;
    private readonly MeterProvider _provider;
    private volatile ByteString _request = ByteString.Empty;

    private OtlpReceiver(IPEndPoint address)
    {
        WebApplicationBuilder builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel => kestrel.Listen(address));
        _server = builder.Build();
        _server.Run(async http => _request = await ByteString.FromStreamAsync(http.Request.Body));
        _provider = Sdk.CreateMeterProviderBuilder().AddRaftKv().AddOtlpExporter((exporter, reader) =>
        {
            (exporter.Endpoint, exporter.Protocol) = (new Uri($"http://{address}/v1/metrics"), OtlpExportProtocol.HttpProtobuf);
            exporter.HttpClientFactory = static () => new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = Until.WaitLimit };
            reader.PeriodicExportingMetricReaderOptions.ExportIntervalMilliseconds = Timeout.Infinite;
        }).Build();
    }

    public static async Task<OtlpReceiver> StartAsync()
    {
        OtlpReceiver receiver = new(FreePorts.Pick(1)[0]);
        await receiver._server.StartAsync();
        return receiver;
    }

    /// <summary>Exports now, and returns the data points that have arrived. The field numbers are those of OTLP's metrics.proto.</summary>
    public Point[] Collect()
    {
        Assert.True(_provider.ForceFlush());
        return
        [
            .. from resource in Parse(_request)[1]
               from scope in Parse(resource)[2]
               from metric in Parse(scope)[2].Select(Parse)
               from gaugeSumOrHistogram in metric[5].Concat(metric[7]).Concat(metric[9])
               from point in Parse(gaugeSumOrHistogram)[1].Select(Parse)
               let name = Text(metric[1])
               select metric.Contains(9)
                   ? new Point(name, Tags(point[9]), Numbers<long>(point[4]).Single(), Numbers<double>(point[7]), Numbers<long>(point[6]))
                   : new Point(name, Tags(point[7]), Numbers<long>(point[6]).SingleOrDefault(), [], []),
        ];
    }

    public ValueTask DisposeAsync()
    {
        _provider.Dispose();
        return _server.DisposeAsync();
    }

    private static string Text(IEnumerable<ByteString> field) => field.Single().ToStringUtf8();

    private static T[] Numbers<T>(IEnumerable<ByteString> field)
        where T : struct => [.. field.SelectMany(bytes => MemoryMarshal.Cast<byte, T>(bytes.Span).ToArray())];

    private static Dictionary<string, string> Tags(IEnumerable<ByteString> field) =>
        field.Select(Parse).ToDictionary(tag => Text(tag[1]), tag => Text(Parse(tag[2].Single()).Single()));

    // Returns a message's fields by number. A varint becomes decimal text.
    private static ILookup<int, ByteString> Parse(ByteString message)
    {
        List<(int Number, ByteString Value)> fields = [];
        using CodedInputStream input = message.CreateCodedInput();
        while (input.ReadTag() is not 0 and var tag)
        {
            fields.Add((WireFormat.GetTagFieldNumber(tag), WireFormat.GetTagWireType(tag) switch
            {
                WireFormat.WireType.Varint => ByteString.CopyFromUtf8($"{input.ReadInt64()}"),
                WireFormat.WireType.Fixed64 => ByteString.CopyFrom(BitConverter.GetBytes(input.ReadFixed64())),
                _ => input.ReadBytes(),
            }));
        }
        return fields.ToLookup(field => field.Number, field => field.Value);
    }

    /// <summary>A data point. The value of a histogram is its count.</summary>
    internal sealed record Point(string Name, Dictionary<string, string> Tags, long Value, double[] Bounds, long[] Counts);
}
