using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;
using RaftKv.Commands;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Commands;

/// <summary>Commands of format 1.1 stand in logs that were written by releases: their bytes mean for ever what they meant then.</summary>
public sealed class CommandGoldenTests
{
    private static readonly StoreCommand[] Samples =
    [
        Run(Operation.Put("key", "value")),
        Run(Operation.Put("key", "", new PutOptions { ReturnPrevious = true })),
        Run(Operation.Delete("key")),
        Run(Operation.Delete(KeyRange.Prefix("orders/"), new DeleteOptions { ReturnPrevious = true })),
        Run(Operation.Delete(KeyRange.All)),
        Run(Operation.Nested(Transaction.When(
                Compare.Value("a").Equal("1"),
                Compare.Version("b").Greater(2),
                Compare.CreateRevision(KeyRange.From("c")).Less(300),
                Compare.ModRevision(KeyRange.Between("d", "e")).NotEqual(4_000_000_000))
            .Then(
                Operation.Get("a"),
                Operation.Range(KeyRange.All, new RangeOptions { Limit = 7, KeysOnly = true, Revision = 5 }),
                Operation.Put("b", "2"))
            .Else(Operation.Nested(Transaction.Always(Operation.Delete("a"), Operation.Put("c", "3")))))),
        new CompactCommand(1_000_000_000_000),
    ];

    [Fact]
    public void Every_command_encodes_to_its_golden_bytes()
    {
        StringBuilder text = new();
        foreach (StoreCommand command in Samples)
            text.Append(Convert.ToHexString(CommandCodec.Encode(command).Span)).Append('\n');
        if (Environment.GetEnvironmentVariable("RAFTKV_REWRITE") == "1")
            File.WriteAllText(GoldenPath(), text.ToString());
        Assert.Equal(File.ReadAllText(GoldenPath()), text.ToString());
    }

    [Fact]
    public void The_golden_bytes_decode_to_the_original_commands()
    {
        string[] golden = File.ReadAllLines(GoldenPath());
        Assert.Equal(Samples.Length, golden.Length);
        for (int i = 0; i < golden.Length; i++)
        {
            Assert.Equal(OperationStatus.Done, CommandCodec.TryDecode(Convert.FromHexString(golden[i]), activeFormat: 1, out StoreCommand? read));
            Assert.Equal(Text.Of(Samples[i]), Text.Of(read!));
        }
    }

    private static OperationCommand Run(Operation operation) => new(operation);

    private static string GoldenPath([CallerFilePath] string thisFile = "") =>
        Path.Combine(Path.GetDirectoryName(thisFile)!, "CommandCodec.golden.txt");
}
