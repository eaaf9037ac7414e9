using RaftKv.Backups;
using RaftKv.Encryption;

namespace RaftKv.Tests.Backups;

/// <summary>The bytes of encrypted files (docs/format.md).</summary>
public sealed class EncryptedBackupFormatTests
{
    private const string Name = "a.full";
    private const int PartBytes = EncryptedBackupFormat.LengthPrefixBytes + EncryptedBackupFormat.PartContentBytes + EncryptedBackupFormat.TagBytes;

    private static readonly BackupKeyRing Keys = new("0123456789abcdef0123456789abcdef", null);

    public EncryptedBackupFormatTests() => Requires.BackupEncryption();

    [Fact]
    public void A_file_that_another_implementation_wrote_from_the_documented_format_is_decrypted() => Assert.Equal("hello"u8.ToArray(), Decrypt(
        Convert.FromHexString("524b424b00010000c3731240a709eec3000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1fc3cfb3d2"
            + "050000005dc2a0f3f014d872b9f2ab6c4c96d14b908fd696a400000000524b424b")));

    [Theory]
    [InlineData(0)]
    [InlineData(EncryptedBackupFormat.PartContentBytes - 1)]
    [InlineData(EncryptedBackupFormat.PartContentBytes)]
    [InlineData((3 * EncryptedBackupFormat.PartContentBytes) + 1)]
    public void Content_of_any_size_is_decrypted_and_is_never_encrypted_to_the_same_bytes_twice(int size)
    {
        byte[] file = Encrypt(Content(size));

        Assert.Equal(Content(size), Decrypt(file));
        Assert.Equal(EncryptedBackupFormat.FileBytesForContent(size), file.Length);
        Assert.NotEqual(file[EncryptedBackupFormat.HeaderBytes..], Encrypt(Content(size))[EncryptedBackupFormat.HeaderBytes..]);
        Assert.True(BackupFrameCodec.HasFinalFrame(new MemoryStream(file)));
    }

    [Fact]
    public void Corruption_and_truncation_are_reported_as_damage_and_not_as_a_wrong_key()
    {
        byte[] file = Join(BackupFileCodec.Encode(Name, [Content(40)], Keys));
        static byte[] Read(byte[] bytes) => Join(BackupFileCodec.DecodeAndVerify(Name, new MemoryStream(bytes), Keys));

        Assert.Equal(Content(40), Read(file));
        for (int at = 0; at < file.Length; at++)
        {
            Assert.Throws<InvalidDataException>(() => Read(file[..at]));
            Assert.Throws<InvalidDataException>(() => Read([.. file[..at], (byte)(file[at] ^ 1), .. file[(at + 1)..]]));
        }
    }

    [Fact]
    public void Reordered_repeated_missing_and_foreign_parts_are_refused()
    {
        byte[] content = Content((2 * EncryptedBackupFormat.PartContentBytes) + 5);
        static byte[][] Split(byte[] file) =>
            [file[..EncryptedBackupFormat.HeaderBytes], .. file[EncryptedBackupFormat.HeaderBytes..].Chunk(PartBytes)];
        (byte[][] own, byte[][] other) = (Split(Encrypt(content)), Split(Encrypt(content)));
        static string Refusal(params byte[][] pieces) =>
            Assert.Throws<InvalidDataException>(() => Decrypt([.. pieces.SelectMany(piece => piece)])).Message;

        Assert.Contains("part at byte 52 is damaged, out of order", Refusal(own[0], own[2], own[1], own[3]), StringComparison.Ordinal);
        Assert.Contains("out of order", Refusal(own[0], own[1], own[1], own[3]), StringComparison.Ordinal);
        Assert.Contains("out of order", Refusal(own[0], own[1], own[3]), StringComparison.Ordinal);
        Assert.Contains("from another file", Refusal(own[0], own[1], other[2], own[3]), StringComparison.Ordinal);
        Assert.Contains("cut off", Refusal(own[0], own[1], own[2]), StringComparison.Ordinal);
        Assert.Contains("where it should end", Refusal([.. own, [0]]), StringComparison.Ordinal);
        Assert.Contains("renamed", Assert.Throws<InvalidDataException>(() => Decrypt(Encrypt(content), "b.full")).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Dropping_the_empty_last_part_of_an_encrypted_file_is_detected()
    {
        byte[] file = Join(BackupFileCodec.Encode(Name, [Content(EncryptedBackupFormat.PartContentBytes - 24)], Keys));

        Assert.Equal(EncryptedBackupFormat.FileBytesForContent(EncryptedBackupFormat.PartContentBytes), file.Length);
        Assert.Throws<InvalidDataException>(() => Join(BackupFileCodec.DecodeAndVerify(Name, new MemoryStream(file[..^9]), Keys)));
    }

    private static byte[] Content(int size) => [.. Enumerable.Range(0, size).Select(static at => (byte)(at % 251))];

    private static byte[] Join(IEnumerable<ReadOnlyMemory<byte>> pieces) => [.. pieces.SelectMany(static piece => piece.ToArray())];

    private static byte[] Encrypt(byte[] content) =>
        Join(FileEncryptor.Encrypt(Keys.Current, Name, content.Chunk(50_000).Select(static piece => (ReadOnlyMemory<byte>)piece)));

    private static byte[] Decrypt(byte[] file, string name = Name)
    {
        using DecryptingStream content = new(new MemoryStream(file), name, Keys);
        using MemoryStream plain = new();
        content.CopyTo(plain);
        return plain.ToArray();
    }
}
