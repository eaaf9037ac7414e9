using RaftKv.Cli.Tools;
using RaftKv.Encryption;

namespace RaftKv.Cli.Directories;

/// <summary>The plain copy of an encrypted backup or snapshot, in a private temporary folder. Commands examine such files with seeks.</summary>
internal sealed class DecryptedFile : IDisposable
{
    private readonly DirectoryInfo _folder = ScratchFolder.Create("decrypted");

    private DecryptedFile()
    {
    }

    public string Path => System.IO.Path.Combine(_folder.FullName, "backup");

    /// <summary>Decrypts and authenticates the whole file. Returns null if there is no such file, or if it is not encrypted.</summary>
    /// <param name="path">The file.</param>
    /// <param name="subject">What messages call the file.</param>
    /// <param name="keys">The keys to choose from.</param>
    /// <exception cref="IOException">The file is truncated or damaged.</exception>
    /// <exception cref="RaftKvException">The file needs another key.</exception>
    public static DecryptedFile? Open(string path, string subject, BackupKeys keys)
    {
        if (!File.Exists(path))
            return null;
        DecryptedFile? copy = null;
        try
        {
            using FileStream file = File.OpenRead(path);
            using DecryptingStream content = new(file, EncryptedFormat.SingleFileName, keys, subject);
            if (content.KeyId == 0)
                return null;
            copy = new DecryptedFile();
            using (FileStream plain = PrivateFiles.Create(copy.Path))
                content.CopyTo(plain);
            (DecryptedFile complete, copy) = (copy, null);
            return complete;
        }
        catch (InvalidDataException damage)
        {
            throw new IOException($"{subject} cannot be decrypted: {damage.Message}. Use another copy of the file, or another backup.", damage);
        }
        finally
        {
            copy?.Dispose();
        }
    }

    public void Dispose() => _folder.Delete(recursive: true);
}
