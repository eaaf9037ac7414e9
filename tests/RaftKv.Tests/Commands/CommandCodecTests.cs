using System.Buffers;
using FsCheck;
using FsCheck.Fluent;
using RaftKv.Commands;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Commands;

/// <summary>The command language as bytes: what is written is read back, and nothing else is accepted quietly.</summary>
public sealed class CommandCodecTests
{
    [Fact]
    public void A_command_round_trips_through_the_codec() => Rounds.Run(2000, random =>
    {
        StoreCommand command = new CommandGenerator(random).Command();

        Assert.Equal(OperationStatus.Done, CommandCodec.TryDecode(CommandCodec.Encode(command), MachineFormat.Newest, out StoreCommand? read));

        Assert.Equal(Text.Of(command), Text.Of(read!));
    });

    [Fact]
    public void Every_truncated_command_is_rejected() => Rounds.Run(200, random =>
    {
        ReadOnlyMemory<byte> bytes = CommandCodec.Encode(new CommandGenerator(random).Command());
        for (int length = 0; length < bytes.Length; length++)
            Assert.Equal(OperationStatus.InvalidData, CommandCodec.TryDecode(bytes[..length], MachineFormat.Newest, out _));
    });

    [Fact]
    public void A_command_with_a_trailing_byte_is_rejected() => Rounds.Run(200, random =>
    {
        byte[] bytes = [.. CommandCodec.Encode(new CommandGenerator(random).Command()).Span, (byte)random.Next(256)];

        Assert.Equal(OperationStatus.InvalidData, CommandCodec.TryDecode(bytes, MachineFormat.Newest, out _));
    });

    [Fact]
    public void An_unknown_format_is_refused()
    {
        byte[] bytes = CommandCodec.Encode(new CompactCommand(7)).ToArray();
        bytes[0] = MachineFormat.Newest + 1;

        Assert.Equal(OperationStatus.InvalidData, CommandCodec.TryDecode(bytes, MachineFormat.Newest, out StoreCommand? command));
        Assert.Null(command);
    }

    [Fact]
    public void A_command_in_an_inactive_format_is_rejected()
    {
        byte[] bytes = CommandCodec.Encode(new CompactCommand(7)).ToArray();
        bytes[0] = MachineFormat.Second;

        Assert.Equal(OperationStatus.InvalidData, CommandCodec.TryDecode(bytes, MachineFormat.First, out _));
        Assert.Equal(OperationStatus.Done, CommandCodec.TryDecode(bytes, MachineFormat.Second, out _));
    }

    [Fact]
    public void Commands_that_exist_in_the_first_format_are_written_in_that_format() => Rounds.Run(200, random =>
        Assert.Equal(MachineFormat.First, CommandCodec.Encode(new CommandGenerator(random).Command()).Span[0]));

    [Fact]
    public void Decoding_a_command_with_a_flipped_bit_never_throws() => Rounds.Run(2000, random =>
    {
        byte[] bytes = CommandCodec.Encode(new CommandGenerator(random).Command()).ToArray();
        bytes[random.Next(bytes.Length)] ^= (byte)(1 << random.Next(8));

        OperationStatus status = CommandCodec.TryDecode(bytes, MachineFormat.Newest, out StoreCommand? command);

        Assert.Equal(status == OperationStatus.Done, command is not null);
        if (command is not null)
            Assert.Equal(OperationStatus.Done, CommandCodec.TryDecode(CommandCodec.Encode(command), MachineFormat.Newest, out _));
    });

    [Fact]
    public void Decoding_random_bytes_never_throws() =>
        Prop.ForAll<byte[]>(noise =>
        {
            byte[] bytes = [MachineFormat.First, .. noise];
            OperationStatus status = CommandCodec.TryDecode(bytes, MachineFormat.Newest, out StoreCommand? command);
            return (status == OperationStatus.Done) == (command is not null);
        }).Check(Seeds.ForProperty(Seeds.QuickRounds(5000)));

    [Fact]
    public void A_standalone_range_or_an_empty_key_is_rejected_as_a_command()
    {
        ReadOnlyMemory<byte> range = CommandCodec.Encode(new OperationCommand(Operation.Get("k")));
        ReadOnlyMemory<byte> empty = CommandCodec.Encode(new OperationCommand(Operation.Put("", "v")));

        Assert.Equal(OperationStatus.InvalidData, CommandCodec.TryDecode(range, MachineFormat.Newest, out _));
        Assert.Equal(OperationStatus.InvalidData, CommandCodec.TryDecode(empty, MachineFormat.Newest, out _));
    }

    [Fact]
    public void Nesting_beyond_the_limit_is_rejected_instead_of_overflowing_the_stack()
    {
        Transaction transaction = Transaction.When();
        for (int depth = 0; depth < CommandCodec.TransactionDepthMax + 1; depth++)
            transaction = Transaction.Always(Operation.Nested(transaction));

        ReadOnlyMemory<byte> bytes = CommandCodec.Encode(new OperationCommand(Operation.Nested(transaction)));

        Assert.Equal(OperationStatus.InvalidData, CommandCodec.TryDecode(bytes, MachineFormat.Newest, out _));
    }

    [Fact]
    public void A_large_count_without_its_items_allocates_little_memory()
    {
        byte[] bytes = new byte[1 << 20];
        byte[] head = [MachineFormat.First, 4, 0xFF, 0xFF, 0x03];     // a transaction of 65,535 comparisons, none of which is there
        head.CopyTo(bytes, 0);

        long before = GC.GetAllocatedBytesForCurrentThread();
        OperationStatus status = CommandCodec.TryDecode(bytes, MachineFormat.Newest, out _);

        Assert.Equal(OperationStatus.InvalidData, status);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 0, 64 * 1024);
    }
}
